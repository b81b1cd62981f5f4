// Package spin turns a Spin app into the content of an app file.
//
// [Parse] reads spin.toml into an [App], and [Translate] converts that. An App knows nothing of
// TOML, so it can also come from a registry. Whatever wasmatrix doesn't support is an error with
// its place; nothing is left out silently.
//
// The package makes no requests, and runs no builds. Only [Files] reads the disk.
package spin
