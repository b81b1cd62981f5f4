// Package gobuild builds a guest from a Go program that knows nothing of wasmatrix.
//
// It runs the user's go command with an overlay, so no file of the program changes and nothing of
// ours is downloaded. The overlay has these parts:
//
//   - A few exported functions of the standard library call a hook first: see stdlib.go. A process
//     has further hooks: see process.go.
//   - The main module gets a directory with the SDK and the packages below guest, which set the
//     hooks: see glue.go.
//   - The usual SQLite drivers are replaced: see drivers.go.
//   - Plain Go behind the tag cgo is built: see cgo.go.
//   - Packages that don't compile for WASI get what other systems have: see port.go and stubs.go.
//   - In a process, packages with a dummy for WASI get their files for Linux: see dummies.go.
//
// The package doesn't upload or start what it builds. docs/reference/go.md describes the result for
// users.
//
//test:later
package gobuild
