package raftlog

import (
	"errors"
	"os"
	"syscall"
	"testing"
)

// The other tests replace the sync. Linux can't sync a pipe, which shows that it was asked.
func TestSyncReachesTheKernelAndReturnsItsError(t *testing.T) {
	r, w, err := os.Pipe()
	must(t, err)
	defer r.Close()
	defer w.Close()
	if err := syncData(w); !errors.Is(err, syscall.EINVAL) {
		t.Errorf("the sync of a pipe returns %v", err)
	}
}
