package sdk

import "embed"

// Go has the packages that connect the standard library with a node.
//
//go:embed go/*.go go/internal go/wasmhttp go/wasmnet go/wasmprocess go/wasmsql
var Go embed.FS

// RustShim has the crate that lets tokio accept connections with older versions of Rust.
//
//go:embed rust/shim/Cargo.toml rust/shim/src
var RustShim embed.FS
