package raftlink

import (
	"log/slog"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/internal/disktime"
)

// slowStore is a store on a slow disk.
type slowStore struct {
	Store

	takes time.Duration
}

func (s *slowStore) StoreLogs([]*raft.Log) error {
	time.Sleep(s.takes) // in the time of the synctest bubble
	return nil
}

type countingStream struct {
	StreamLayer

	cut, restored atomic.Int64
}

func (c *countingStream) Cut()     { c.cut.Add(1) }
func (c *countingStream) Restore() { c.restored.Add(1) }

func TestHangingWriteCutsConnectionsUntilItReturns(t *testing.T) {
	for _, test := range []struct {
		takes time.Duration
		cuts  int64
	}{{4 * time.Second, 0}, {6 * time.Second, 1}, {time.Hour, 1}} {
		synctest.Test(t, func(t *testing.T) {
			stream := &countingStream{}
			var hung int64 // times that the connections were cut
			w := &Watchdog{
				Store: &slowStore{takes: test.takes}, Limit: 5 * time.Second, Stream: stream, Log: slog.New(slog.DiscardHandler),
				Cut: func(cut bool) {
					if cut {
						hung++
					}
				},
				Wrote: func(took time.Duration) {
					if took != test.takes {
						t.Errorf("a write of %s was reported as %s", test.takes, took)
					}
				},
			}
			before := disktime.Read()
			if err := w.StoreLogs(nil); err != nil {
				t.Fatal(err)
			}
			if timed := disktime.Read().Seconds - before.Seconds; timed < test.takes.Seconds()-0.1 {
				t.Errorf("a write of %s counts for the disk's score with %.1f s", test.takes, timed)
			}
			cut, restored := stream.cut.Load(), stream.restored.Load()
			if cut != test.cuts || restored != test.cuts || hung != test.cuts {
				t.Errorf("a write of %s: cut %d, restored %d, reported %d times; want %d",
					test.takes, cut, restored, hung, test.cuts)
			}
		})
	}
}

// failingStore returns an error until the disk has been repaired.
type failingStore struct {
	Store

	repaired atomic.Bool
}

func (f *failingStore) SetUint64([]byte, uint64) error {
	if !f.repaired.Load() {
		return syscall.EROFS
	}
	return nil
}

// Raft panics if it can't store its term.
func TestFailingWriteCutsConnectionsUntilItSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, stream := &failingStore{}, &countingStream{}
		w := &Watchdog{Store: store, Limit: time.Hour, Stream: stream, Log: slog.New(slog.DiscardHandler)}
		var stored atomic.Bool
		expect := func(when string, returned bool, restored int64) {
			t.Helper()
			if stored.Load() != returned || stream.cut.Load() != 1 || stream.restored.Load() != restored {
				t.Errorf("%s: returned %v, cut %d times, restored %d times", when, stored.Load(), stream.cut.Load(), stream.restored.Load())
			}
		}
		go func() {
			_ = w.SetUint64([]byte("CurrentTerm"), 7)
			stored.Store(true)
		}()
		time.Sleep(time.Minute) // in the time of the synctest bubble
		expect("while writes fail", false, 0)
		store.repaired.Store(true)
		time.Sleep(writeAgain)
		synctest.Wait()
		expect("afterwards", true, 1)
	})
}

func TestFailingWriteDoesNotPreventTheShutdown(t *testing.T) {
	done, ended := make(chan struct{}), make(chan struct{})
	w := &Watchdog{
		Store: &failingStore{}, Limit: time.Hour, Stream: &countingStream{}, Log: slog.New(slog.DiscardHandler), Done: done,
	}
	go func() {
		defer close(ended)
		_ = w.SetUint64([]byte("CurrentTerm"), 7)
		t.Error("the term was not stored, but Raft goes on")
	}()
	close(done)
	<-ended
}

// With syncs of 3 s, each write cut a voter off, and the leader that needed it stepped down.
func TestDiskThatIsOnlySlowKeepsItsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const s = time.Second
		store, stream := &slowStore{}, &countingStream{}
		w := &Watchdog{Store: store, Limit: 5 * s, Stream: stream, Log: slog.New(slog.DiscardHandler)}
		for n, write := range []struct {
			after, takes time.Duration
			cuts         int64
		}{
			{0, 6 * s, 1}, {0, 6 * s, 0}, {0, 12 * s, 0},
			{0, time.Hour, 1},        // it hangs after all
			{0, 2 * time.Minute, 1},  // which excuses no other hang
			{0, 0, 0}, {0, 6 * s, 1}, // it was fast meanwhile
			{slowFor, 6 * s, 1},
		} {
			time.Sleep(write.after)
			store.takes = write.takes
			if err := w.StoreLogs(nil); err != nil {
				t.Fatal(err)
			}
			if cuts := stream.cut.Swap(0); cuts != write.cuts {
				t.Errorf("write %d has cut the connections %d times, want %d", n, cuts, write.cuts)
			}
		}
	})
}

func TestFirstWriteGetsMoreTimeAfterASlowProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stream := &countingStream{}
		w := &Watchdog{
			Store: &slowStore{takes: 8 * time.Second}, Limit: 5 * time.Second, Stream: stream, Log: slog.New(slog.DiscardHandler),
			Probed: func() time.Duration { return 4 * time.Second },
		}
		if err := w.StoreLogs(nil); err != nil || stream.cut.Load() > 0 {
			t.Errorf("the write has cut the connections %d times, and returned %v", stream.cut.Load(), err)
		}
	})
}
