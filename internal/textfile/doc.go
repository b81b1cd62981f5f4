// Package textfile reads text files that people write or export, such as app files, scripts,
// passwords and certificates.
//
// Editors and shells on Windows store text as UTF-16, or put a byte-order mark in front of it. The
// package removes both, and leaves everything else to the caller.
package textfile
