// Package preview2 provides WASI 0.2 and 0.3 to components.
//
// A [Guest] holds the arguments, environment and streams of one guest. Its files are those of
// package files, as in preview 1. Its TCP connections are those of package sockets. Listening
// and UDP fail with "access denied", so that programs which could use them still start.
//
// The file interfaces.wasm describes all interfaces of WASI 0.2.12, and the proposed ones for
// configuration, logging, keys and values, and messages. It is the beginning of a component that
// imports them, as wasm-tools component embed --dummy creates it, up to its first
// core module. Older versions of the interfaces are subsets. Package component compares the imports
// of a guest with these types, so functions get only arguments that they expect.
//
// The file interfaces3.wasm describes WASI 0.3 in the same way. Most functions are the same in both
// versions. The others are in files whose names end in 3.
//
// The file spin.wasm describes Spin's interfaces for SQLite, PostgreSQL and MySQL in the same way,
// each major version in its latest form: fermyon:spin 2.0.0, spin:sqlite 3.1.0, spin:postgres 3.0.0
// and 4.2.0, and spin:mysql 3.0.0. The files whose names begin with sql provide them.
//
// No function allocates memory of the host beyond a limit, and those that may take long let other
// guests compute.
package preview2
