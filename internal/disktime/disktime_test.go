package disktime

import (
	"io"
	"io/fs"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowOperationIsNotHiddenByFastOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before, slow := Read(), Begin()
		for range 100 {
			fast := Begin()
			time.Sleep(10 * time.Millisecond)
			fast.End(nil)
		}
		if now := Read(); now.Oldest != time.Second {
			t.Errorf("the operation in flight counts with %s", now.Oldest)
		}
		slow.End(nil)
		now := Read()
		if typical, _ := now.Typical(before); typical.Round(time.Millisecond) != 505*time.Millisecond || now.Oldest != 0 {
			t.Errorf("the typical operation takes %s, and the oldest %s", typical, now.Oldest)
		}
		if _, anyEnded := Read().Typical(now); anyEnded || len(meter.began) != 2 {
			t.Errorf("an idle disk has operations (%t), or the meter has kept %d places", anyEnded, len(meter.began))
		}
	})
}

func TestOnlyErrorsOfTheDiskCount(t *testing.T) {
	for cause, want := range map[error]uint64{syscall.EIO: 1, syscall.EROFS: 1, syscall.ENOSPC: 0, io.EOF: 0, fs.ErrClosed: 0} {
		before, failure := Read().Errors, &fs.PathError{Err: cause}
		n, err := Timed(func([]byte, int64) (int, error) { return 7, failure }, nil, 0)
		if got := Read().Errors - before; got != want || n != 7 || err != error(failure) { //nolint:errorlint // it must be the same
			t.Errorf("%v counts %d times, and returns %d, %v", cause, got, n, err)
		}
	}
}
