package kv

import (
	"os"
	"testing"
)

// TestMain sets a proxy for HTTPS that doesn't exist. Go reads this setting once per process, and
// ignores it for loopback addresses.
func TestMain(m *testing.M) {
	if err := os.Setenv("HTTPS_PROXY", "http://127.0.0.1:1"); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}
