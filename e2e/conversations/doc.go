// Package conversations compares the ingress with a direct connection.
//
// A seed gives a conversation: a request, the way its client behaves, and a script for the server.
// The two servers in testdata, in Go and for Node.js, follow such scripts and remember what they
// have seen. The test has each conversation with the native server in HTTP/1.1. It then has it with
// the same source as a process: on its node and through another, in HTTP/1.1 and HTTP/2. What the
// server saw and what the client got must be the same, except for the list in allowed_test.go.
//
// A third process is a WASI server in C, which passes the bytes of its sockets on to the native
// server in Go.
//
// The nodes allow pauses of four seconds instead of a minute. Requests are well-formed, and use no
// TLS. The generator avoids conversations whose outcome is a race even on a direct connection.
//
//test:long
package conversations
