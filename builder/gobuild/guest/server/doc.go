// Package server runs a program's main function, and passes requests to its [http.Server].
//
// A guest starts main for its first request, because only then it has its capabilities. Requests go
// straight to the server's handler, without a connection and without being parsed again.
package server
