// Package websockets provides the interface wasmatrix:websocket to components, as WASI has none for
// WebSockets. A component accepts the connection of its request, and then gets whole messages: from
// its client, and from the messaging provider.
//
// The package doesn't open WebSockets to other servers, and has no extensions such as compression.
package websockets
