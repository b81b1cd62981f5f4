// Package wasmbin reads and writes the numbers, names and sections of WebAssembly's binary format,
// which modules and components share. What the sections mean is up to its callers.
package wasmbin
