// Package jsfs has node:fs, over the file system that all guests get from package files.
//
// Each call is synchronous, and its other forms only report the result later. Files have no owners
// and no modes. Descriptors end with their run.
package jsfs
