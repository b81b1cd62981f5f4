package replica

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
)

func wantExhausted(t *testing.T, err error, words string) {
	t.Helper()
	if e := capability.FromError(err); e == nil || e.Status != capability.Exhausted || !strings.Contains(e.Message, words) {
		t.Errorf("got %v, want %s with %q", err, capability.Exhausted, words)
	}
}

func TestConcurrentWritesFillTheQuotaExactly(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	value := make([]byte, 1000)
	const fit = 10
	size := capability.KeySize("k00", len(value))
	kv := c.leader().Store("kv", capability.Quota{Provider: 1 << 20, Bucket: fit*size + size/2})
	var written atomic.Int64
	var work sync.WaitGroup
	for n := range 8 * fit {
		work.Go(func() {
			_, err := kv.Set(t.Context(), "b", fmt.Sprintf("k%02d", n), value, capability.SetOptions{})
			if err == nil {
				written.Add(1)
				return
			}
			wantExhausted(t, err, "bucket b of provider kv")
		})
	}
	work.Wait()
	if n := written.Load(); n != fit {
		t.Errorf("%d keys were written, want %d", n, fit)
	}
}

func TestQuotaAppliesAfterARestart(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	quota := capability.Quota{Provider: 1000, Bucket: 1000}
	put(t, c.leader().Store("kv", quota), "k", strings.Repeat("x", 800))
	victim := c.leader()
	c.start(victim.id, c.kill(victim))
	kv := c.leader().Store("kv", quota)
	_, err := kv.Set(t.Context(), "other", "k", make([]byte, 100), capability.SetOptions{})
	wantExhausted(t, err, "provider kv: it uses 929 B of its quota of 1000 B")
	if _, err := kv.Delete(t.Context(), "b", "k", nil); err != nil {
		t.Fatal(err)
	}
	put(t, kv, "k", "fits")
}

func TestOnlyDeletesWorkOnAFullDisk(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	n := c.leader()
	kv := n.Store("kv", capability.DefaultQuota)
	put(t, kv, "k", "v")
	n.full.Store(true)
	if _, err := kv.Set(t.Context(), "b", "k", nil, capability.SetOptions{}); err == nil {
		t.Error("a write succeeded")
	}
	if _, err := kv.Increment(t.Context(), "b", "n", 1); err == nil {
		t.Error("an increment succeeded")
	}
	wantValue(t, kv, "k", "v")
	if existed, err := kv.Delete(t.Context(), "b", "k", nil); err != nil || !existed {
		t.Errorf("delete: %v, %v", existed, err)
	}
}
