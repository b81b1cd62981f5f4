// Package autotls gets certificates for the host names of routes from an ACME authority, such as
// Let's Encrypt, and renews them.
//
// The node that leads the replicated keys is the [Issuer]. Only it talks to the authority, so that
// leadership is the lock. It writes each step to the keys before it takes it, and each write names
// the revision that it has read. So the next issuer continues an open order and keeps all pauses,
// and a deposed one can't begin another order.
//
// Every node has a [Keeper]. The issuer sends it the open challenges and the certificates, which it
// keeps in memory and on disk. So handshakes and challenges need neither Raft nor another node.
//
// The issuer measures time by the authority's clock, because the limits and the certificates do.
//
// A wildcard gets a certificate if [DNS] can answer its challenge. Otherwise the names below it
// get their own, when a client first asks for one that is allowed. A single name is proved in DNS
// only after a challenge on a port has failed, as it does behind a CDN.
package autotls
