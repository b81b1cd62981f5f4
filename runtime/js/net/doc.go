// Package jsnet gives scripts connections over the capability tcp: cloudflare:sockets, node:net,
// node:tls, node:dns, Hyperdrive, and WebSockets to other servers. TLS runs here, and not in the
// guest.
//
// A connection ends with its run. Servers of a script have no port on the host: only the script
// itself and the node's requests reach them.
//
//test:later
package jsnet
