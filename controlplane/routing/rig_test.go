package routing

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
)

// lead is a term with the parts of this package.
type lead struct {
	*rig.Lead

	router *Router
}

func withParts(s *rig.Node, base *rig.Lead) *lead {
	return &lead{base, NewRouter(s.View, base.Term, base.Recovery, base.Notary)}
}

// leads is like [rig.Leads], with the parts of this package.
func leads(t *testing.T) (*rig.Node, *lead) {
	t.Helper()
	s, l, _ := rig.Leads(t)
	return s, withParts(s, l)
}

// served is a [rig.Leader] with the parts of this package.
type served struct {
	rig.Leader
	*lead

	s *rig.Node
}

func servesShop(t *testing.T) served {
	t.Helper()
	s, l := leads(t)
	return served{rig.NewLeader(t, s.View, l.Lead, nil).WithShop(), l, s}
}
