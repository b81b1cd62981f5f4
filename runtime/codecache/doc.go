// Package codecache compiles core modules, and keeps their code in memory and on disk.
//
// Modules that contain the same engine share its code. They differ only in what the engine has in
// its memory and globals at first. The host writes that into each new guest, so it isn't part of
// the code. [meter.Split] separates them.
//
// All files that a node reads have checksums. A damaged one is made again. Machine code and data
// are copied and not mapped, because the kernel would read a mapped page again without a check.
//
// The package knows nothing about limits or the guest's imports.
package codecache
