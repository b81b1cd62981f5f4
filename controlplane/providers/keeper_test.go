package providers

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func TestProviderStatusHidesSecretsAndShowsFailures(t *testing.T) {
	s, l, _ := leads(t)
	l.providers.failures = map[string]map[string]string{"n1": {"cache": "connection refused"}}
	cache := rig.Provider("cache", "kv", "redis://user:hunter2@10.0.0.9:6379")
	rig.WithProviders(t, s.View, []string{"n1", "n2"}, cache)
	shown := l.providers.providerStatus(cache)
	if backend := shown.GetProvider().GetConfig()["backend"]; backend != "redis://user:xxxxx@10.0.0.9:6379" {
		t.Errorf("the backend is shown as %q", backend)
	}
	if shown.GetProvider().GetState() != pb.ProviderState_PROVIDER_STATE_FAILING ||
		shown.GetFailures()["n1"] != "connection refused" {
		t.Errorf("it fails on n1, but its status is %v", shown)
	}
	if cache.GetState() != pb.ProviderState_PROVIDER_STATE_RUNNING ||
		cache.GetConfig()["backend"] != "redis://user:hunter2@10.0.0.9:6379" {
		t.Error("reading the status changed the provider")
	}
}

func TestOlderClusterGetsTheDefaultProvidersOfNewTypes(t *testing.T) {
	r := servesShop(t)
	if err := view.PutSetting(t.Context(), r.s.Cluster, raftfsm.SettingSeeded, "1"); err != nil {
		t.Fatal(err)
	}
	done := r.providers.seedProviders()
	if _, seeded := r.FSM.Provider(capability.TypeSQL); !done || !seeded {
		t.Errorf("done: %t, seeded: %t", done, seeded)
	}
}
