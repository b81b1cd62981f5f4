package nodes

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/routing"
)

// lead is a term with the parts of this package.
type lead struct {
	*rig.Lead

	losses    *LossWatch
	members   *MemberWatch
	registrar *Registrar
}

func withParts(s *rig.Node, base *rig.Lead) *lead {
	v, t, recovery := s.View, base.Term, base.Recovery
	grace := new(atomic.Int64)
	grace.Store(int64(lossGrace))
	losses := NewLossWatch(v, t, recovery, nil, grace) // only Run uses the modules
	router := routing.NewRouter(v, t, recovery, base.Notary)
	registrar := NewRegistrar(v, t, recovery, losses, router, func(map[string]string) []string { return nil })
	return &lead{base, losses, NewMemberWatch(v, t), registrar}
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

const lossGrace = 2 * time.Second
