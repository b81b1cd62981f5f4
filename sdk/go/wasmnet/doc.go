// Package wasmnet opens TCP connections in a guest, for example for the drivers of databases.
//
//	conn, err := wasmnet.Dialer("tcp").DialContext(ctx, "tcp", "db.example.com:5432")
//
// Other goroutines run while one waits for a connection, and deadlines work. Compare errors with
// wasmatrix.ErrPermissionDenied and the others by errors.Is. Guests can't listen, and have no UDP.
package wasmnet
