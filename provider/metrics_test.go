package provider

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestProviderUpMetric(t *testing.T) {
	a, b := newSite(t, "a", nil), newSite(t, "b", nil)
	o := newOpener(a)
	o.failures.Store(1 << 20)
	a.cfg.Open = o.open
	stopped := running("idle", "kv", "memory:")
	stopped.State = pb.ProviderState_PROVIDER_STATE_STOPPED
	a.Set(tableOf(1, []*pb.Provider{running("cache", "kv", "memory:"), stopped}, a))
	up := newCollector(a.Host)
	if n := testutil.CollectAndCount(up); n != 1 {
		t.Fatalf("got %d metrics, want 1 for the running provider", n)
	}
	if v := testutil.ToFloat64(up); v != 0 {
		t.Errorf("up is %v although the backend is unreachable", v)
	}
	o.failures.Store(0)
	within(t, 10*time.Second, "the provider to be up", func() error { return unequal("up", testutil.ToFloat64(up), 1) })
	b.Set(tableOf(1, []*pb.Provider{running("cache", "kv", "memory:")}, a))
	if n := testutil.CollectAndCount(newCollector(b.Host)); n != 0 {
		t.Error("there is a metric for a provider of another node")
	}
}
