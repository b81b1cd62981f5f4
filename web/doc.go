// Package web is the HTTP server of a node: the status page, the JSON API, health checks and
// metrics.
//
// Only the console (console.go) can change anything, and it calls with the token of its user.
//
// All other data comes from this node's control plane service, which forwards requests
// to the leader, so every node shows the same. The server starts before the node has joined a
// cluster, and answers 503 until it has.
//
// The status page consists of views, and each view of pieces (views.go). A function such as
// loadApps in apps.go fetches the data of a piece, and showApps in apps_html.go renders it.
//
// An open page keeps a stream (live.go) that carries the pieces that changed. One hub (hub.go)
// watches the cluster for all open pages of the node. After each change it creates a moment
// (moment.go), a snapshot whose queries run once for all pages.
//
// Anyone who can reach the port can send requests, so connections, concurrent requests, streams and
// rendering are all limited. Names, arguments and output of guests are untrusted: they are only
// ever shown as text, and the content security policy allows no script or style but our own.
package web
