//go:build !linux || portable

package runtime

// useHugePages does nothing: other systems decide themselves.
func useHugePages([]byte) {}
