// Package toolchain finds out which compilers a build command lacks on this machine, and says how
// to get them.
//
// It knows the tools of Go, Rust, Python and JavaScript. It installs nothing, and doesn't run the
// command. It reads the command only roughly, so its results are advice and never stop a build.
package toolchain
