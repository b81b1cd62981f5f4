// Package oci pulls WebAssembly from OCI registries, and pushes it there.
//
// A [Reference] names an image. [Client.Resolve] turns its tag into a digest, once, and returns the
// [Image]. [Image.Module] finds the module in its layers, whichever tool wrote them: it goes by
// their first bytes. For a whole Spin app, [Image.LockedApp] returns its description, and
// [Image.Extract] its content. [Client.Push] writes the layout of the CNCF for Wasm artifacts.
//
// A registry is not trusted. All content is checked against its digest, also when it comes from the
// cache, and all sizes have limits.
//
// The package knows no cluster, and checks no signatures.
package oci
