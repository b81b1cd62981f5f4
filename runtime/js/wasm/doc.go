// Package wasm runs the WebAssembly that a script imports, or that a process compiles.
//
// Such a module is metered and compiled like any other. Its memory is an ArrayBuffer, and so a part
// of the engine's own memory: the script's limit and its snapshots include it. That memory has no
// guard pages and moves when it grows, so the code has bounds checks.
//
// An instance of wazero lasts at most for a run. Then the script keeps its globals and its tables
// of external references, and the next call makes a new instance with them. References to functions
// are addresses of the host, so the script can neither read nor write one.
//
//test:later
package wasm
