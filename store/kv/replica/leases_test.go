package replica

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/capability"
)

// muffler is a stream layer whose own connections tell nothing while a lock is held, not even that
// they have ended.
type muffler struct {
	StreamLayer

	lock *sync.RWMutex
}

func (m muffler) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := m.StreamLayer.Dial(to, timeout)
	if err != nil {
		return nil, err
	}
	return muffledConn{conn, m.lock}, nil
}

type muffledConn struct {
	net.Conn

	lock *sync.RWMutex
}

func (c muffledConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.lock.RLock()
	defer c.lock.RUnlock()
	return n, err
}

// holder waits until a follower reads a key from its own copy.
func (c *cluster) holder(key string) (n *node) {
	c.t.Helper()
	waitFor(c.t, "a lease", func() string {
		for _, n = range c.all() {
			if _, err := n.OwnCopy("kv").Get(c.t.Context(), "b", key); err == nil {
				return ""
			}
		}
		return "none"
	})
	return n
}

func TestFollowerAnswersLikeTheLeaderOrNotAtAll(t *testing.T) {
	t.Parallel()
	c, ctx := founded(t, 3), t.Context()
	kv := anywhere{c, "kv", capability.DefaultQuota}
	put(t, kv, "same", "1")
	own := c.holder("same").OwnCopy("kv")
	for n := range 20 {
		key := fmt.Sprint("k", n)
		put(t, kv, key, "1")
		if _, ok, err := own.Exists(ctx, "b", key); !ok && !errors.Is(err, errAskLeader) {
			t.Fatalf("the follower lacks %s: %v", key, err)
		}
		if keys, _, err := own.List(ctx, "b", "", "", 0); !slices.Contains(keys, key) && !errors.Is(err, errAskLeader) {
			t.Fatalf("the follower lists %q without %s: %v", keys, key, err)
		}
	}
	c.holder("k19")
}

// The follower's copy may have got the write before the leader's readers see it.
func TestFollowerDropsAReadDuringWhichItsKeyWasWritten(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	kv := anywhere{c, "kv", capability.DefaultQuota}
	put(t, kv, "k", "before")
	waitFor(t, "a read of a follower", func() string {
		unmet := "its lease has ended"
		err := c.holder("k").readOwn(slotOf("kv", "b", "k"), func(*working, int64) error {
			unmet = ""
			put(t, kv, "k", "after")
			return nil
		})
		if !errors.Is(err, errAskLeader) {
			t.Fatalf("the read returned %v", err)
		}
		return unmet
	})
}

func TestFollowerLeavesKeysThatExpireSoonToTheLeader(t *testing.T) {
	t.Parallel()
	c, ctx := founded(t, 3), t.Context()
	kv, began := anywhere{c, "kv", capability.DefaultQuota}, time.Now()
	for key, ttl := range map[string]time.Duration{"soon": time.Second, "late": time.Hour} {
		if _, err := kv.Set(ctx, "b", key, nil, capability.SetOptions{TTL: ttl}); err != nil {
			t.Fatal(err)
		}
	}
	put(t, kv, "last", "1")
	c.holder("late")
	own := c.holder("last").OwnCopy("kv")
	_, ok, get := own.Exists(ctx, "b", "soon")
	keys, _, list := own.List(ctx, "b", "soon", "", 0)
	if (get == nil && !ok || list == nil && len(keys) == 0) && time.Since(began) < time.Second {
		t.Errorf("the key has expired early: %v, %v", get, list)
	}
}

func TestWritesWaitForAHolderThatIsCutOff(t *testing.T) {
	t.Parallel()
	for _, transfer := range []bool{false, true} {
		t.Run(fmt.Sprint("transfer ", transfer), func(t *testing.T) {
			t.Parallel()
			c := founded(t, 3)
			kv := anywhere{c, "kv", capability.DefaultQuota}
			put(t, kv, "k", "before")
			n := c.holder("k")
			n.deaf.Lock()
			defer n.deaf.Unlock()
			n.stream.Load().Cut()
			for _, heir := range c.all() {
				if old := c.leader(); transfer && heir != n && heir != old {
					to := raft.ServerAddress(c.where.addr(heir.id))
					t.Log("transfer:", old.Current().Raft.LeadershipTransferToServer(raft.ServerID(heir.id), to).Error())
					break
				}
			}
			put(t, kv, "k", "after")
			if e, err := n.OwnCopy("kv").Get(t.Context(), "b", "k"); !errors.Is(err, errAskLeader) {
				t.Errorf("the holder has read %q, %v", e.Value, err)
			}
		})
	}
}

func TestViewWaitsForAWriteThatMustPrecedeIt(t *testing.T) {
	t.Parallel()
	n, called := founded(t, 1).leader(), false
	n.Current().BeforeViews(n.Current().MarkViews(), func() {
		called = true
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if view, err := n.View(ctx); err == nil {
			view.Close()
			t.Error("a view was opened during the write")
		}
	})
	if !called {
		t.Error("the write was refused")
	}
}

// Each write would wait for the sick holder of a lease.
func TestFollowerThatIsSetAsideLeavesReadsToTheLeader(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	put(t, c.leader().Store("kv", capability.DefaultQuota), "k", "v")
	n := c.holder("k")
	n.aside.Store(true)
	if _, err := n.OwnCopy("kv").Get(t.Context(), "b", "k"); !errors.Is(err, errAskLeader) {
		t.Errorf("got %v", err)
	}
}
