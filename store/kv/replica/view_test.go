package replica

import (
	"context"
	"errors"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

func viewOf(t rapid.TB, f *fsm) *View {
	t.Helper()
	v, err := f.openView(0, func(context.Context) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestChangesLeadFromOneVotersViewToAnothers(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(rt *rapid.T) {
		voters := []*fsm{emptyFSM(t, dir), emptyFSM(t, dir)}
		defer shut(voters[0])
		defer shut(voters[1])
		index, after := uint64(0), Mark{}
		write := func() {
			for range rapid.IntRange(0, 6).Draw(rt, "writes") {
				index++
				c := command{
					Op: operation(rapid.IntRange(1, 4).Draw(rt, "op")), Now: int64(index), Provider: "kv", Bucket: "b", Limit: 2, By: 1,
					Key: rapid.StringMatching(`[a-d]`).Draw(rt, "key"), Value: []byte("7"), TTL: 3,
				}
				for _, f := range voters {
					f.Apply(&raft.Log{Index: index, Type: raft.LogCommand, Data: c.encode()})
				}
			}
		}
		copied := map[string]uint64{}
		for round := range 6 {
			write()
			v := viewOf(rt, voters[round%2])
			write() // the view must not show these
			err := v.Changes(t.Context(), after, func(k Key) error {
				if copied[k.Name] = k.Digest(); k.Revision == 0 {
					delete(copied, k.Name)
				}
				return nil
			})
			want, sum := map[string]uint64{}, uint64(0)
			errAll := v.All(func(k Key) error { want[k.Name], sum = k.Digest(), sum+k.Digest(); return nil })
			if after = v.Mark(); err != nil || errAll != nil || !maps.Equal(copied, want) || sum != v.Digest() {
				rt.Fatalf("errors %v and %v; the copy has %v, want %v", err, errAll, copied, want)
			}
			v.Close()
		}
	})
}

// An idle follower learns of a commit up to 10 s after the writer. Its views lacked the last write,
// which the backup then claimed to have.
func TestViewOfAFollowerHasTheLastAcknowledgedWrite(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	kv, follower := anywhere{c, "kv", capability.DefaultQuota}, c.follower()
	for range 5 {
		want, got := put(t, kv, "key", "value"), uint64(0)
		waitFor(t, "a view", func() string {
			v, err := follower.View(t.Context())
			if err == nil {
				defer v.Close()
				err = v.All(func(k Key) error { got = k.Revision; return nil })
			}
			if err != nil {
				return err.Error()
			}
			return ""
		})
		if got != want {
			t.Fatalf("the view has revision %d, want %d", got, want)
		}
	}
}

func TestChangesFollowOnlyAnEarlierMarkOfTheSameFounding(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	put(t, n.Store("kv", capability.DefaultQuota), "k", "v")
	v, err := n.View(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	foreign, later := v.Mark(), v.Mark()
	foreign.Founding++
	later.Index++
	for after, want := range map[Mark]error{v.Mark(): nil, foreign: history.ErrHole, later: history.ErrHole} {
		if err := v.Changes(t.Context(), after, func(Key) error { return nil }); !errors.Is(err, want) {
			t.Errorf("after %+v: got %v, want %v", after, err, want)
		}
	}
}

// A new or restarted replica opened views without the commands that Raft had only queued for it.
// Its blobs then seemed to have no names.
func TestViewWaitsForTheFirstCommandOfAState(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	s := n.Current()
	opens := func(within time.Duration) bool {
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		v, err := n.View(ctx)
		if err == nil {
			v.Close()
		}
		return err == nil
	}
	if !opens(patience) {
		t.Fatal("an empty state has no view")
	}
	s.State.digests.clear() // as after a start
	s.State.applying.Lock()
	resume := sync.OnceFunc(s.State.applying.Unlock)
	defer resume()
	defer time.AfterFunc(patience, resume).Stop() // a view that doesn't wait for the command waits for the lock
	s.Raft.Apply((&command{Op: opSweep}).encode(), 0)
	waitFor(t, "a queued command", func() string {
		if _, queued := s.LastCommand(s.Raft.AppliedIndex()); !queued {
			return "none"
		}
		return ""
	})
	if opens(100 * time.Millisecond) {
		t.Error("the view hasn't waited for the command")
	}
}
