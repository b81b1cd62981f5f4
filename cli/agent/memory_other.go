//go:build !darwin && (!linux || portable)

package agent

// HostMemory returns the memory of a small host in bytes, because systems have no common way to
// ask for it.
func HostMemory() (uint64, error) { return 4 << 30, nil }
