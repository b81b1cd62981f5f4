// Package preview3 provides WASI 0.3 to components. A guest waits in asynchronous calls, and for
// streams and futures. Their other end is a task of the host, which takes turns with the guest's.
//
// The directory wit lists the interfaces. `make generate` builds interfaces.wasm from it: a
// component that only imports them.
//
// The functions that are the same in WASI 0.2 are in package world.
package preview3
