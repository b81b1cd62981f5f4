package replica

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
)

// applied waits until all nodes have applied a write.
func (c *cluster) applied(index uint64) {
	c.t.Helper()
	waitFor(c.t, "all nodes to apply the log", func() string {
		for _, n := range c.all() {
			if n.Current().State.digests.at(math.MaxUint64).index < index {
				c.leader().Current().Raft.Barrier(0) // tells followers what is committed
				return n.id + " hasn't"
			}
		}
		return ""
	})
}

// verifyKeys checks only the state. What the group makes of the result is not the subject here.
func verifyKeys(t *testing.T, n *node) error {
	t.Helper()
	return n.verify(t.Context(), n.Current(), damage.Now)
}

func TestVerifyFindsDamageThatNobodyReads(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	n, kv := c.follower(), anywhere{c, "kv", capability.DefaultQuota}
	findings := n.Damage().Watch()
	broken := n.Current()
	var last uint64
	harm(t, broken.State, "changed key", func(key, value string) {
		if last = put(t, kv, key, value); key == victimKey || key == fmt.Sprint("key-", testKeys-1) {
			c.applied(last)
		}
	})
	if got, err := n.Verify(t.Context(), damage.Now); err != nil || len(got) != 1 || got[0].Part != workingPart {
		t.Fatalf("the findings are %+v, %v", got, err)
	}
	waitFor(t, "a new store", func() string {
		if s := n.Current(); s == nil || s == broken {
			return "none"
		}
		return ""
	})
	c.applied(last)
	must(t, verifyKeys(t, n))
	if got := findings(); len(got) != 1 || got[0].State != damage.Healed {
		t.Errorf("the findings are %+v", got)
	}
}

func TestOnlyTheVoterThatDiffersGivesUpItsCopy(t *testing.T) {
	t.Parallel()
	for role, choose := range map[string]func(*cluster) *node{"leader": (*cluster).leader, "follower": (*cluster).follower} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			c := founded(t, 3)
			kv := anywhere{c, "kv", capability.DefaultQuota}
			c.applied(put(t, kv, "k", "right"))
			bad := choose(c)
			store(t, bad.Current().State.store.Load(), string(path("kv", "b", "k")), &record{Value: []byte("wrong")})
			c.applied(put(t, kv, "other", "v"))

			l := startLoad(t, kv, 2) // so that the voters are at different indexes
			l.writesOn(t)
			var good []*node
			for _, n := range c.all() {
				if n != bad {
					good = append(good, n)
					must(t, verifyKeys(t, n))
				}
			}
			if err := verifyKeys(t, bad); !damage.Is(err) {
				t.Errorf("the %s with another value got %v", role, err)
			}
			l.end()

			good[0].end()
			for _, n := range []*node{bad, good[1]} {
				if err := verifyKeys(t, n); err == nil || damage.Is(err) {
					t.Errorf("without a majority, %s got %v", n.id, err)
				}
			}
		})
	}
}

func TestVerifyReadsTheSnapshots(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	must(t, verifyKeys(t, n))
	files, err := filepath.Glob(filepath.Join(n.dir, "*", "snapshots", "*", "state.bin"))
	if err != nil || len(files) != 1 {
		t.Fatalf("the snapshots are %q, %v", files, err)
	}
	must(t, os.Truncate(files[0], 1))
	if err := verifyKeys(t, n); !damage.Is(err) {
		t.Errorf("a cut snapshot gave %v", err)
	}
}

func TestVerifyReadsTheHistory(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	n := c.leader()
	put(t, n.Store("kv", capability.DefaultQuota), "k", "v")
	c.compact(n)
	must(t, verifyKeys(t, n))
	files, err := filepath.Glob(filepath.Join(n.dir, "*", "history", "*"))
	must(t, err)
	for _, file := range files {
		must(t, os.Truncate(file, 1))
	}
	if verifyKeys(t, n) == nil {
		t.Errorf("the copy is good without %q", files)
	}
}

func TestVerifyKeepsItsPace(t *testing.T) {
	f := emptyFSM(t, t.TempDir())
	defer shut(f)
	w := f.store.Load()
	store(t, w, "k", &record{Value: make([]byte, capability.MaxValue)})
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if err := w.verify(ctx, 1); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("at a byte per second, it returned %v", err)
	}
}
