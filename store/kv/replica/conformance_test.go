package replica

import (
	"fmt"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/kv/kvtest"
)

func TestThreeReplicasConform(t *testing.T) {
	c := founded(t, 3)
	kvtest.Run(t, func(_ *testing.T, providerID string) capability.KV {
		return anywhere{c, providerID, capability.DefaultQuota}
	})
}

func TestOneReplicaConforms(t *testing.T) {
	c := founded(t, 1)
	kvtest.Run(t, func(_ *testing.T, providerID string) capability.KV {
		return anywhere{c, providerID, capability.DefaultQuota}
	})
}

func TestReplicasObeyTheirQuota(t *testing.T) {
	c := founded(t, 1)
	kvtest.Quota(t, func(providerID string, quota capability.Quota) capability.KV { return anywhere{c, providerID, quota} })
}

// The upkeep removed an expired key while a write was checked, and the write was refused for it.
func TestSweepBesideAWriteFreesItsRoom(t *testing.T) {
	n := founded(t, 1).leader()
	store := n.Store("p", capability.Quota{Provider: capability.KeySize("0", 0), Bucket: 1 << 20})
	var sweeping sync.WaitGroup
	defer sweeping.Wait()
	for round := range 500 {
		sweeping.Go(func() { sweep(t.Context(), n.Current()) })
		for start := time.Now(); time.Since(start) < time.Duration(round)*time.Microsecond; { // to meet each step of it
			runtime.Gosched()
		}
		if _, err := store.Set(t.Context(), "b", fmt.Sprint(round%2), nil, capability.SetOptions{TTL: 1}); err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
	}
}
