// Package preview2 provides WASI 0.2 to components, and the proposed interfaces for configuration,
// logging, keys and values, and messages. A guest waits by polling.
//
// The directory wit lists the interfaces. `make generate` builds interfaces.wasm from it: a
// component that only imports them. Older versions of the interfaces are subsets, except for one
// release candidate of wasi:http and wasi:io.
//
// The functions that are the same in WASI 0.3 are in package world.
package preview2
