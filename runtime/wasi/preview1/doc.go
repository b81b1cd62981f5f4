// Package preview1 provides WASI preview 1, which core modules import as wasi_snapshot_preview1.
//
// A [Guest] holds the arguments, environment and open descriptors of one guest. Its files are those
// of package files, which also decides what paths mean. Descriptors 0 to 2 are the standard
// streams, and 3 is the directory /.
//
// No function allocates memory in proportion to a guest's arguments, and those that may take long
// let other guests compute. Rights are informative: like wasmtime, the package only distinguishes
// between reading and writing. Sockets come from [Guest.AddSocket]. There are no signals.
package preview1
