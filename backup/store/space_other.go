//go:build !unix

package store

// checkSpace checks nothing: nodes don't run on these systems.
func checkSpace(string) error { return nil }
