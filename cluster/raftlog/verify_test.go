package raftlog

import (
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
)

func TestDamageOfAnOpenLogIsNoticed(t *testing.T) {
	for name, c := range map[string]struct {
		harm          func(*segment) error
		reads, writes bool // notice it, too
	}{
		"changed": {func(s *segment) error { _, err := s.File.WriteAt([]byte{0xff}, s.size()-1); return err }, true, false},
		"cut off": {func(s *segment) error { return s.File.Truncate(s.size() - 1) }, true, true},
		"deleted": {func(s *segment) error { return os.Remove(s.File.Name()) }, false, true},
		"replaced": {func(s *segment) error {
			raw, err := os.ReadFile(s.File.Name())
			return errors.Join(err, os.Remove(s.File.Name()), os.WriteFile(s.File.Name(), raw, 0o600))
		}, false, true},
	} {
		for at := range 3 {
			l, err := open(t.TempDir(), 200)
			must(t, err)
			for from := uint64(1); from < 10; from += 2 {
				must(t, l.StoreLogs(entries(from, 1, 3, 9)))
			}
			s := l.segments[at]
			must(t, errors.Join(l.Verify(t.Context(), damage.Now), c.harm(s)))
			verified, read := l.Verify(t.Context(), damage.Now), l.GetLog(s.next()-1, new(raft.Log))
			written := l.StoreLogs(entries(11, 1, 3))
			if !damage.Is(verified) || damage.Is(read) != c.reads || damage.Is(written) != (c.writes && at == 2) {
				t.Errorf("segment %d is %s: Verify returns %v, a read %v, and a write %v", at, name, verified, read, written)
			}
			must(t, l.Close())
		}
	}
}

func TestCompactionIsNotTakenForDamage(t *testing.T) {
	l, err := open(t.TempDir(), 500)
	must(t, err)
	defer l.Close()
	var done atomic.Bool
	var reader sync.WaitGroup
	defer reader.Wait()
	defer done.Store(true)
	reader.Go(func() {
		for !done.Load() {
			if err := l.Verify(t.Context(), damage.Now); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for index := uint64(1); index <= 1000; index++ {
		must(t, l.StoreLogs(entries(index, 1, 20, 90, 5))) // the next write replaces two of them
		must(t, l.DeleteRange(0, max(index, 20)-20))
	}
}

// Zeros in the place of acknowledged entries would look like a torn write at the next start.
func TestDeletionDoesNotPadAFileThatIsCutOff(t *testing.T) {
	l, err := Open(t.TempDir())
	must(t, err)
	defer l.Close()
	must(t, l.StoreLogs(entries(1, 1, 3, 9)))
	must(t, l.segments[0].File.Truncate(1))
	if err := l.DeleteRange(2, 2); !damage.Is(err) {
		t.Errorf("got %v", err)
	}
}
