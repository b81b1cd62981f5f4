// Package quickjs drives QuickJS-NG, which runs as a guest in WebAssembly.
//
// A binary uses one of two builds: see [Version]. [Module] is that build, with a few more functions
// through which it calls the host. An [Engine] calls its C API, converts values between JavaScript
// and Go, and decides when cycles are collected. The engine keeps all of its state in the guest's
// memory, so it goes on from any snapshot.
//
// The package uses things that the C API doesn't offer: the bytes of strings, the heap, the limit
// of the stack, the state of Math.random, and the compiler of regular expressions with its
// bytecode. Tests fail if another version lays them out otherwise. A script that corrupts the
// engine's memory harms only itself: all addresses are checked.
package quickjs
