// Package wasmprocess connects a program that runs with `process: true` to its node.
//
// The build calls it from the standard library, so programs don't need to. After [Start], no call
// of the SDK blocks more than its own goroutine. The package is empty except for wasip1.
package wasmprocess
