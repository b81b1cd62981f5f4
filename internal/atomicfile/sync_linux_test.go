//go:build !portable

package atomicfile

import (
	"errors"
	"os"
	"syscall"
	"testing"
)

// The other tests replace the sync. Linux can't sync a pipe, which shows that it was asked.
func TestSyncReachesTheKernelAndReturnsItsError(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	for _, err := range []error{Sync(w), (&Log{File: w}).sync()} {
		if !errors.Is(err, syscall.EINVAL) {
			t.Errorf("the sync of a pipe returns %v", err)
		}
	}
}
