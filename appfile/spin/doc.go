// Package spin turns a Spin app into the content of an app file.
//
// [Parse] reads spin.toml into an [App], and [Translate] converts that. [ParseLocked] reads the
// App of an image instead. Whatever wasmatrix doesn't support is an error with its place; nothing
// is left out silently.
//
// The package makes no requests, and runs no builds. Only [Files] reads the disk.
package spin
