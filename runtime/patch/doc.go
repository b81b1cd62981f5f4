// Package patch holds our changes to wazero's compiler, and tells whether a binary has them.
//
// `make` applies the files in wazero/ to a copy of wazero's module, and builds with that copy.
// `go build` and `go install` use wazero as it was released. Guests compute the same with both
// compilers, but run faster with the patches. docs/internals/decisions/019-patched-compiler.md
// explains them.
//
// The tests compare either compiler with wazero's interpreter, in FuzzSandbox.
//
//test:norace
//test:later
package patch
