// Package meter rewrites modules so that they account for what they compute and can be stopped at
// any time.
//
// Each function and each loop iteration subtracts its cost from a counter, which is a global of the
// module. When the counter becomes negative, the guest calls the host. So a guest does a limited
// amount of work between two calls of the host, and the same work costs the same on every machine.
// Instructions that process a variable length are charged for it, and long ones are split into
// pieces.
//
// Before that, package optimize rewrites each function to run faster. The largest functions of
// Go are divided, so that a small host can compile them (divide.go).
//
// The rewriting is also a part of the sandbox: it avoids mistakes of wazero (addresses.go,
// references.go, registers.go, mistakes.go), and rejects encodings that wazero's validator and
// compiler read differently. So no guest may run without it.
//
// In a process in Go, it completes the checks of the stack, which preemption needs (gostack.go).
//
// Apart from that, the rewritten module behaves like the original. The package adjusts all indices
// that change: in code, element segments, exports, the start function and names. The guest can't
// reach the counter: references to types, functions and globals that the original module doesn't
// have are errors, even if the rewritten module has them.
//
// The package knows nothing about time and runs nothing. That is up to the host (package runtime).
//
//test:norace
package meter
