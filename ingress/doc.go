// Package ingress receives HTTP requests for guests.
//
// Every node has the routes of the whole cluster, so any node can take a request. It passes the
// request to an instance on the same node, or to another node, as HTTP on that node's RPC port. The
// leader sends the routes, but is not involved in requests. Without a leader, nodes keep the routes
// that they have.
//
// A request is passed on again only if no guest can have seen it.
//
//test:core
package ingress
