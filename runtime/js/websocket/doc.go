// Package jswebsocket connects a script's WebSocketPair to the client of its request.
//
// The script's side never waits in a function: what a slow client has not taken stays in a queue,
// which counts as the guest's memory. Package websocket enforces the limits, and sends pings.
// Scripts can't open WebSockets to other servers.
//
//test:later
package jswebsocket
