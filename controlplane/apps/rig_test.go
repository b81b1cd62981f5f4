package apps

import (
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/controlplane/instances"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/modules"
	"github.com/wasmatrix/wasmatrix/controlplane/providers"
	"github.com/wasmatrix/wasmatrix/controlplane/routing"
)

// node is a voter with the services of apps.
type node struct {
	*rig.Node

	apps     *Index
	services *Services
	lead     *lead
}

// lead is a term with the parts of this package.
type lead struct {
	*rig.Lead

	apps    *Lead
	evictor *instances.Evictor
}

// leads is like [rig.Leads], with the parts of this package.
func leads(t *testing.T) (*node, *lead) {
	t.Helper()
	voter, base, _ := rig.Leads(t)
	s := &node{Node: voter, apps: NewIndex(voter.View)}
	s.services = New(s.View, s.apps, Config{
		Registry:    providers.NewRegistry(s.Directory, func() []string { return nil }),
		Inventory:   modules.NewInventory(s.View, s.apps.Stored),
		Leading:     func() (*Lead, error) { return s.lead.apps, nil },
		HistoryTime: time.Now,
		Restoring:   func() error { return nil },
	})
	s.lead = withParts(s, base)
	return s, s.lead
}

func withParts(s *node, base *rig.Lead) *lead {
	v, t, recovery, notary := s.View, base.Term, base.Recovery, base.Notary
	none := func() []string { return nil }
	placer := instances.NewPlacer(v, recovery, notary, instances.PlacerConfig{
		ObjectHosts: none, DataLeader: func(capability.Group) string { return "" },
	})
	cfg := LeadConfig{
		Recovery: recovery, Notary: notary, Placer: placer, Router: routing.NewRouter(v, t, recovery, notary),
		Modules:   modules.NewKeeper(v, t, recovery, s.services.cfg.Inventory, modules.Config{}), // no test runs its rounds
		Providers: providers.NewKeeper(v, t, s.services.cfg.Registry, ""),
	}
	cfg.Instances = instances.New(v, t, instances.Config{
		Recovery: recovery, Notary: notary, Placer: placer, Modules: cfg.Modules, Providers: cfg.Providers, Router: cfg.Router,
		Apps: s.apps, SpareNodes: none,
	})
	return &lead{base, NewLead(s.services, t, cfg), cfg.Instances.Evictor}
}

// served is a [rig.Leader] with the services of apps.
type served struct {
	rig.Leader
	*lead

	s *node
}

func serves(t *testing.T) served {
	t.Helper()
	s, l := leads(t)
	return served{rig.NewLeader(t, s.View, l.Lead, s.services.Register), l, s}
}

func servesShop(t *testing.T) served {
	t.Helper()
	r := serves(t)
	r.Leader = r.WithShop()
	return r
}
