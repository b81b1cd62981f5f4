package replica

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

func put(t testing.TB, kv capability.KV, key, value string) uint64 {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	r, err := kv.Set(ctx, "b", key, []byte(value), capability.SetOptions{})
	if err != nil {
		t.Fatalf("set %s: %v", key, err)
	}
	return r
}

func wantValue(t testing.TB, kv capability.KV, key, value string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if e, err := kv.Get(ctx, "b", key); err != nil || string(e.Value) != value {
		t.Errorf("%s holds %q, %v; want %q", key, e.Value, err, value)
	}
}

// load writes keys as fast as it can and remembers the acknowledged writes.
type load struct {
	kv    capability.KV
	mu    sync.Mutex
	acked map[string]uint64
	end   func()
}

func startLoad(t testing.TB, kv capability.KV, callers int) *load {
	t.Helper()
	l := &load{kv: kv, acked: map[string]uint64{}}
	ctx, cancel := context.WithCancel(t.Context())
	var work sync.WaitGroup
	for caller := range callers {
		work.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				key := fmt.Sprint(caller, "-", n)
				if r, err := kv.Set(ctx, "load", key, []byte(key), capability.SetOptions{}); err == nil {
					l.mu.Lock()
					l.acked[key] = r
					l.mu.Unlock()
				}
			}
		})
	}
	l.end = sync.OnceFunc(func() {
		cancel()
		work.Wait()
	})
	t.Cleanup(l.end)
	return l
}

func (l *load) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acked)
}

// writesOn waits until further writes are acknowledged.
func (l *load) writesOn(t testing.TB) {
	t.Helper()
	before := l.count()
	waitFor(t, "more to be acknowledged", func() string {
		if n := l.count(); n < before+20 {
			return fmt.Sprint(n-before, " were")
		}
		return ""
	})
}

func (l *load) check(t testing.TB) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for key, r := range l.acked {
		if e, err := l.kv.Get(ctx, "load", key); err != nil || string(e.Value) != key || e.Revision != r {
			t.Fatalf("%s, which was acknowledged at revision %d, is %q at %d, %v", key, r, e.Value, e.Revision, err)
		}
	}
}

func TestLossOfOneNodeKeepsAcknowledgedWrites(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	l := startLoad(t, anywhere{c, "kv", capability.DefaultQuota}, 8)
	l.writesOn(t)
	for _, victim := range []*node{c.leader(), c.follower()} {
		left := c.kill(victim)
		l.writesOn(t)
		c.start(victim.id, left)
		l.writesOn(t)
	}
	l.end()
	l.check(t)
}

func (c *cluster) follower() *node {
	leader := c.leader()
	for _, n := range c.all() {
		if n != leader {
			return n
		}
	}
	return nil
}

func TestPowerFailureOfAllKeepsAcknowledgedWrites(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	l := startLoad(t, anywhere{c, "kv", capability.DefaultQuota}, 8)
	l.writesOn(t)
	for _, n := range c.all() {
		n.stream.Load().Cut() // no more acknowledgments
	}
	l.end()
	left := map[string]string{}
	for _, n := range c.all() {
		left[n.id] = c.kill(n)
	}
	// They must work again without an announcement from the metadata's leader.
	for id, dir := range left {
		c.start(id, dir)
	}
	l.check(t)
	c.settled(c.all()...)
}

// A counter is incremented while leaders change. It counts each call once, and readers never see it
// decrease.
func TestCounterIsLinearizableWhileLeadersChange(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	kv := anywhere{c, "kv", capability.DefaultQuota}
	ctx, cancel := context.WithCancel(t.Context())
	calm, hurry := context.WithTimeout(t.Context(), 2*patience)
	defer hurry()
	var calls, newest atomic.Int64
	var work sync.WaitGroup
	seen := sync.Map{}
	for range 4 {
		work.Go(func() {
			for ctx.Err() == nil {
				// Not ctx: the call must complete, so that its outcome is known.
				sum, err := kv.Increment(calm, "b", "n", 1)
				if err != nil {
					t.Errorf("increment: %v", err)
					return
				}
				calls.Add(1)
				if _, twice := seen.LoadOrStore(sum, true); twice {
					t.Errorf("two calls returned %d", sum)
				}
				for {
					was := newest.Load()
					if sum <= was || newest.CompareAndSwap(was, sum) {
						break
					}
				}
			}
		})
		work.Go(func() {
			for ctx.Err() == nil {
				atLeast := newest.Load()
				e, err := kv.Get(ctx, "b", "n")
				if err != nil {
					if s := capability.FromError(err).Status; s == capability.NotFound && atLeast == 0 || ctx.Err() != nil {
						continue
					}
					t.Errorf("get: %v", err)
					return
				}
				if n, _ := strconv.ParseInt(string(e.Value), 10, 64); n < atLeast {
					t.Errorf("a reader saw %d after %d was acknowledged", n, atLeast)
					return
				}
			}
		})
	}
	for range 3 {
		before := calls.Load()
		waitFor(t, "calls", func() string {
			if calls.Load() < before+50 {
				return "too few"
			}
			return ""
		})
		leader := c.leader()
		if err := leader.Current().Raft.LeadershipTransfer().Error(); err != nil {
			t.Logf("transfer: %v", err)
		}
	}
	victim := c.leader()
	left := c.kill(victim)
	before := calls.Load()
	waitFor(t, "calls without the dead node", func() string {
		if calls.Load() < before+50 {
			return "too few"
		}
		return ""
	})
	c.start(victim.id, left)
	cancel()
	work.Wait()
	wantValue(t, kv, "n", strconv.FormatInt(calls.Load(), 10))
}

func TestReadsEndWithTheLeadershipAndTheCopy(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	err := n.Store("kv", capability.DefaultQuota).read(t.Context(), "b", "k", func(*working, int64) error {
		n.end()
		return nil
	})
	if _, refused := errors.AsType[*NotLeader](err); !refused {
		t.Errorf("a read during which the leadership ends returns %v", err)
	}
	_, own := n.OwnCopy("kv").Get(t.Context(), "b", "k")
	if _, err := n.Peek(Key{}); err == nil || !errors.Is(own, errAskLeader) {
		t.Errorf("without a copy, reads return %v and %v", err, own)
	}
}

// A deposed leader must not return outdated values.
func TestDeposedLeaderRejectsReads(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	old := c.leader()
	put(t, old.Store("kv", capability.DefaultQuota), "k", "before")
	old.stream.Load().Cut()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	var calls sync.WaitGroup // all must begin before Raft gives up the leadership
	calls.Go(func() {
		if old.Store("kv", capability.DefaultQuota).Check(ctx) == nil {
			t.Error("a check without a majority has succeeded")
		}
	})
	calls.Go(func() {
		brief, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		defer cancel()
		if _, err := old.Store("kv", capability.DefaultQuota).Get(brief, "b", "k"); err == nil {
			t.Error("a read has succeeded whose time ended before its confirmation")
		}
	})
	calls.Go(func() {
		if old.Export(ctx, func(string, string, string, []byte, time.Time) error { return nil }) == nil {
			t.Error("an export without a majority has succeeded")
		}
	})
	_, err := old.Store("kv", capability.DefaultQuota).Get(ctx, "b", "k")
	calls.Wait()
	if e := capability.FromError(err); e == nil || e.Status != capability.Unavailable {
		t.Errorf("a read without a majority returned %v", err)
	}
	waitFor(t, "another leader", func() string {
		if n := c.leads(); n == nil || n == old {
			return "none"
		}
		return ""
	})
	put(t, c.leader().Store("kv", capability.DefaultQuota), "k", "after")
	old.stream.Load().Restore()
	waitFor(t, "the old leader to know the new one", func() string {
		if id, self := old.Leader(); id != c.leader().id || self {
			return "it sees " + id
		}
		return ""
	})
	_, err = old.Store("kv", capability.DefaultQuota).Get(t.Context(), "b", "k")
	elsewhere, ok := errors.AsType[*NotLeader](err)
	if !ok || elsewhere.NodeID != c.leader().id {
		t.Errorf("the old leader returned %v", err)
	}
	wantValue(t, anywhere{c, "kv", capability.DefaultQuota}, "k", "after")
}

func TestRepeatedCallTakesEffectOnce(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	ctx := WithCallID(t.Context(), NewCallID())
	first, err := c.leader().Store("kv", capability.DefaultQuota).Increment(ctx, "b", "n", 5)
	if err != nil {
		t.Fatal(err)
	}
	c.kill(c.leader())
	again, err := c.leader().Store("kv", capability.DefaultQuota).Increment(ctx, "b", "n", 5)
	if err != nil || again != first {
		t.Errorf("the repetition returned %d, %v; the first call %d", again, err, first)
	}
	_, err = c.leader().Store("kv", capability.DefaultQuota).Increment(ctx, "b", "m", 5)
	if e := capability.FromError(err); e == nil || e.Status != capability.InvalidRequest {
		t.Errorf("another call with the same id returned %v", err)
	}
}

func TestBrokenStoreIsRebuilt(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	n := c.leader()
	put(t, n.Store("kv", capability.DefaultQuota), "k", "kept")
	broken := n.Current()
	blocks := broken.State.store.Load().file
	readOnly, err := os.Open(blocks.file.Name()) // every write fails, as on a full disk
	must(t, errors.Join(err, blocks.file.Close()))
	blocks.file = readOnly
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err = n.Store("kv", capability.DefaultQuota).Set(ctx, "b", "other", nil, capability.SetOptions{})
	if e := capability.FromError(err); e == nil || e.Status != capability.Unavailable {
		t.Errorf("set: %v", err)
	}
	waitFor(t, "a new store", func() string {
		if s := n.Current(); s == nil || s == broken || !s.Leads() {
			return "the same"
		}
		return ""
	})
	wantValue(t, n.Store("kv", capability.DefaultQuota), "k", "kept")
}

func TestLogIsCompactedWhenItHasGrown(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	kv := c.leader().Store("kv", capability.DefaultQuota)
	value := make([]byte, capability.MaxValue)
	for i := range 2 + snapshotBytes/capability.MaxValue {
		if _, err := kv.Set(t.Context(), "b", fmt.Sprint("k", i%3), value, capability.SetOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	waitFor(t, "a snapshot", func() string {
		if all, err := c.leader().Current().Snapshots.List(); err != nil || len(all) < 2 { // the founding wrote the first
			return fmt.Sprint("none, ", err)
		}
		return ""
	})
}

func TestExpiredKeysAreRemoved(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	n := c.leader()
	for i := range 20 {
		soon := capability.SetOptions{TTL: time.Millisecond}
		if _, err := n.Store("kv", capability.DefaultQuota).Set(t.Context(), "b", fmt.Sprint(i), []byte("x"), soon); err != nil {
			t.Fatal(err)
		}
	}
	waitFor(t, "the store to be empty", func() string {
		all := n.Current().State.store.Load().freeze()
		defer all.release()
		if left := all.entries(); left > 0 {
			return fmt.Sprint(left, " are left")
		}
		return ""
	})
}

func TestPendingWritesAreBounded(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	leader := c.leader()
	for _, n := range c.all() {
		if n != leader {
			n.stream.Load().Cut() // so that nothing is committed
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	var work sync.WaitGroup
	var ended atomic.Int64
	value := make([]byte, capability.MaxValue)
	for range 2 * maxPendingBytes / capability.MaxValue {
		work.Go(func() {
			_, err := leader.Store("kv", capability.DefaultQuota).Set(ctx, "b", "k", value, capability.SetOptions{})
			e := capability.FromError(err)
			if e != nil && (e.Status == capability.Timeout || e.Status == capability.Unavailable) {
				ended.Add(1)
			}
		})
	}
	work.Wait()
	if ended.Load() != 2*maxPendingBytes/capability.MaxValue {
		t.Errorf("%d writes returned Timeout or Unavailable, want all", ended.Load())
	}
}

func TestWriteThatGetsNoRoomIsNotCarriedOut(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	kv, pending := n.Store("kv", capability.DefaultQuota), n.Current().State.pending
	put(t, kv, "k", "before")
	pending.Take(t.Context(), "", maxPendingBytes)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := kv.Set(ctx, "b", "k", []byte("after"), capability.SetOptions{}); err == nil {
		t.Error("the write is acknowledged")
	}
	pending.Give("", maxPendingBytes)
	put(t, kv, "later", "")
	wantValue(t, kv, "k", "before")
}

func TestInvalidBucketsAndKeysAreRefused(t *testing.T) {
	for _, name := range [][2]string{{"", "k"}, {strings.Repeat("b", maxName+1), "k"}, {"b", ""}} {
		_, err := new(Store).Set(t.Context(), name[0], name[1], nil, capability.SetOptions{})
		if e := capability.FromError(err); e == nil || e.Status != capability.InvalidRequest {
			t.Errorf("%.20q: got %v", name, err)
		}
	}
}
