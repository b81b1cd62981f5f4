// Command generate builds interfaces.wasm beside each directory runtime/wasi/*/wit. With -check, it
// writes nothing, and fails if one is out of date.
//
// It runs in the root of the repository. The encoder and the packages of WASI come from jco, which
// `make generate` installs first.
package main
