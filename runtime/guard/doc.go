// Package guard provides memories with guard pages, which replace bounds checks on Linux with
// amd64.
//
// Such a memory begins a [Space] of 6 GiB, the rest of which can't be accessed. Code that is
// compiled for it adds an index of 32 bits and an offset of less than 2 GiB to the memory's base,
// so it can't form an address outside of its space. The patched compiler turns the fault into a
// trap, and refuses to run such code with any other memory: see package patch.
//
// A process has room for some thousands of spaces. Package runtime gives further guests code with
// bounds checks.
package guard
