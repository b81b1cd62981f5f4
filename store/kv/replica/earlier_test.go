package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

func valuesAt(ctx context.Context, v *View, at time.Time) (all []string, _ error) {
	defer v.Close()
	err := v.AllAt(ctx, at, func(k Key) error { all = append(all, k.Bucket+"/"+k.Name+"="+string(k.Value)); return nil })
	return all, err
}

func TestKeysReturnAsTheyWereAtAnyTimeUnlessThatIsErased(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(rt *rapid.T) {
		f, states := emptyFSM(t, dir), [][]string{nil}
		defer shut(f)
		erased, lastOfA := 0, 0
		for index := 1; index < 20; index++ {
			c := command{
				Op: operation(rapid.IntRange(1, 3).Draw(rt, "op")), Now: int64(index), Provider: "kv", By: 1, Value: fmt.Append(nil, index),
				Bucket: rapid.StringMatching(`[ab]`).Draw(rt, "bucket"), Key: rapid.StringMatching(`[x-z]`).Draw(rt, "key"),
			}
			if a := f.Apply(&raft.Log{Index: uint64(index), Data: c.encode()}).(answer); a.Number != 0 && c.Bucket == "a" {
				lastOfA = index
			}
			now, err := valuesAt(t.Context(), viewOf(rt, f), time.Now())
			switch states = append(states, now); rapid.IntRange(0, 30).Draw(rt, "then") {
			case 29:
				err = errors.Join(err, f.Restore(io.NopCloser(bytes.NewReader(snapshotOf(t, f)))))
			case 30:
				ofA := history.Erasure{Until: time.Unix(0, c.Now), Of: func(k history.Key) bool { return k.Name == "a" }}
				erased, err = lastOfA, errors.Join(err, f.past.log.Load().Erase(t.Context(), []history.Erasure{ofA}, true))
			}
			must(t, err)
		}
		for at, want := range states {
			got, err := valuesAt(t.Context(), viewOf(rt, f), time.Unix(0, int64(at)))
			if (err != nil) != (at < erased) || err == nil && !slices.Equal(got, want) {
				rt.Fatalf("at %d, with an erasure up to %d: %v, %v; want %v", at, erased, got, err, want)
			}
		}
	})
}

func TestNewVoterGetsTheHistoryOfTheKeys(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	kv, first := anywhere{c, "kv", capability.DefaultQuota}, c.leader()
	put(t, kv, "key", "old")
	then := time.Now()
	put(t, kv, "key", "new")
	c.compact(first)
	second := c.start("00000000-0000-4000-8000-000000000099", t.TempDir())
	c.follow(c.group(1, first.id, first, second))
	waitFor(t, "the old value", func() string {
		v, err := second.View(t.Context())
		if err != nil {
			return err.Error()
		}
		if got, err := valuesAt(t.Context(), v, then); len(got) != 1 || !strings.HasSuffix(got[0], "key=old") {
			return fmt.Sprint(got, err)
		}
		return ""
	})
}

func TestFollowerWithAWrongClockTakesThatOfItsLeader(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	for _, off := range []time.Duration{-time.Hour, time.Hour} {
		g := &Group{Group: c.follower().Group.Group, clock: func() time.Time { return time.Now().Add(off) }}
		began := time.Now()
		must(t, g.compareClocks(g.Current(), c.leader().id))
		if left := time.Until(g.Now()); left.Abs() > time.Since(began) {
			t.Errorf("a clock that is off by %s is still off by %s", off, left)
		}
	}
}

// The contents of a blob are kept while the history has one of its names.
func TestFormerNamesAreThoseThatBlobsHaveHad(t *testing.T) {
	f := emptyFSM(t, t.TempDir())
	defer shut(f)
	const blobs = capability.BlobNames + "p"
	for n, provider := range []string{"kv", "kv", blobs, blobs} {
		c := command{Op: opSet, Now: 1, Provider: provider, Bucket: "b", Key: "k"}
		f.Apply(&raft.Log{Index: uint64(n + 1), Data: c.encode()})
	}
	v := viewOf(t, f)
	defer v.Close()
	var revisions []uint64
	_, err := v.FormerNames(t.Context(), &Cursor{}, func() {}, func(k Key, _ *pb.DatabaseChange) error {
		revisions = append(revisions, k.Revision)
		return nil
	})
	if err != nil || !slices.Equal(revisions, []uint64{3}) {
		t.Errorf("got the revisions %v, %v", revisions, err)
	}
}

func TestReplicaThatIsBehindSendsNoHistory(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	s := n.Current()
	if segment, err := n.keeper(s).Fetch(t.Context(), n.id, history.Range{Last: s.Raft.LastIndex() + 100}); err == nil {
		t.Errorf("got %q", segment)
	}
}
