// Package nodehttp has node:http, node:https and cloudflare:node.
//
// Servers and clients speak HTTP/1.1 over the sockets of the part net, as packages such as ws
// expect. Go parses the heads of messages. An ordinary request of a client goes to a gateway in the
// guest, which sends it as fetch does, so it needs only the capability http.
package nodehttp
