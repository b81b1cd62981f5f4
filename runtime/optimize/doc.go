// Package optimize rewrites the code of a function so that wazero compiles it to faster machine
// code.
//
// wazero translates code almost as it stands. Two things suffer most. Go compiles each jump as a
// branch to the top of the function and a table there, which the passes [Jumps], [Loops] and
// [Entry] undo. And each access of memory has a bounds check, of which the pass [Checks] removes
// those that another one covers. The passes [Conditions] and [Copies] replace short sequences. A
// pass looks at the code alone, not at the language that it came from, and leaves alone what it
// doesn't recognize.
//
// One step is no pass, and always runs: it avoids a mistake of wazero's compiler (masks.go).
//
// An optimized function has the same results, makes the same calls, leaves the same memory and
// globals, and traps for the same cause. With [Probes], it may trap a few instructions earlier, so
// the memory and the globals after a trap may lack the last stores. Invalid code stays invalid.
//
// The package works on lists of instructions. Package meter reads and writes them, and adds
// metering afterwards, so a mistake here can't let a guest run without it.
//
//test:norace
//test:later
package optimize
