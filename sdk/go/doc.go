// Package wasmatrix lets a guest written in Go use keys, blobs, queues and messaging. Package
// wasmhttp makes HTTP requests, and package wasmsql is a driver for databases.
//
//	kv := wasmatrix.KV("kv")
//	n, err := kv.Increment("visits", 1)
//
//	jobs, err := wasmatrix.Messaging("messaging").Subscribe("jobs.*")
//	for job, err := range jobs.Messages() { … }
//
// Each function takes the id of a capability, for which the instance needs a grant: wasmatrix run
// --capability kv=kv:read,kv:write guest.wasm. Grants can change while the guest runs. Failed and
// denied calls return an [*Error]. Use errors.Is to compare it with [ErrPermissionDenied] and the
// others.
//
// Build guests with the standard toolchain and GOOS=wasip1 GOARCH=wasm. A guest has a single
// thread, so other goroutines don't run during a call. On other platforms, every call fails with
// [ErrUnavailable], except in unit tests with package wasmatrixtest.
//
// Guests built with one version of this package run on all later versions of wasmatrix.
//
// The package imports only the standard library. It is part of the module of wasmatrix itself, so
// SDK and server have the same version. Guests contain no code of the server and need none of its
// dependencies.
package wasmatrix
