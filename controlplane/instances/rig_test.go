package instances

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/modules"
	"github.com/wasmatrix/wasmatrix/controlplane/routing"
)

// lead is a term with the parts of this package.
type lead struct {
	*rig.Lead
	*Parts
}

func withParts(s *rig.Node, base *rig.Lead) *lead {
	v, t, recovery, notary := s.View, base.Term, base.Recovery, base.Notary
	none := func() []string { return nil }
	placer := NewPlacer(v, recovery, notary, PlacerConfig{
		ObjectHosts: none, DataLeader: func(capability.Group) string { return "" },
	})
	return &lead{base, New(v, t, Config{
		Recovery: recovery, Notary: notary, Placer: placer, Router: routing.NewRouter(v, t, recovery, notary), SpareNodes: none,
		Modules: modules.NewKeeper(v, t, recovery, nil, modules.Config{}), // no test runs its rounds
	})}
}

// leads is like [rig.Leads], with the parts of this package.
func leads(t *testing.T) (*rig.Node, *lead, rig.Cluster) {
	t.Helper()
	s, l, c := rig.Leads(t)
	return s, withParts(s, l), c
}

// served is a [rig.Leader] with the parts of this package.
type served struct {
	rig.Leader
	*lead

	s *rig.Node
}

func servesShop(t *testing.T) served {
	t.Helper()
	s, l, _ := leads(t)
	return served{rig.NewLeader(t, s.View, l.Lead, nil).WithShop(), l, s}
}
