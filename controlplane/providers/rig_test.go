package providers

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
)

// lead is a term with the parts of this package.
type lead struct {
	*rig.Lead

	providers *Keeper
}

func withParts(s *rig.Node, base *rig.Lead) *lead {
	return &lead{base, NewKeeper(s.View, base.Term, NewRegistry(s.Directory, func() []string { return nil }), "")}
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
