// Package runtime runs guests in wazero. It compiles modules, limits and interrupts guests, and
// provides their imports.
//
// One [Engine] serves a node. A [Module] is compiled code, shared by all its instances and cached
// on disk. An [Instance] is one guest with its own memory. It runs once, from Instantiate to the
// end of Run.
//
// A guest gets WASI preview 1 with arguments, environment, clocks, randomness, files, stdout and
// stderr, but no network or input. Everything else goes through the imports of module wasmatrix
// (docs/reference/guest-abi.md), which a [capability.Session] answers. The package knows nothing
// about nodes, policies or the names of modules. DESIGN.md explains its design.
package runtime
