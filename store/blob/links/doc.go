// Package links connects HTTP clients to blobs, without a guest in between.
//
// A reference is a header with which a guest's response names its body. It contains a token that
// only the instance's guests know, so a client or an upstream server can't make a guest name a blob
// by having it repeat a header.
//
// A signed URL allows one kind of request for one blob until it expires. It leads to a route of the
// app, and the instance behind that route transfers the blob with its own grants. So the rules of
// routes and revoked grants apply to it like to any other request.
//
// The package doesn't route requests, and doesn't know where the key for signatures comes from.
package links
