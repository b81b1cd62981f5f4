package controlplane

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/trace"
)

// Parts holds the parts that start, move and stop instances during one term.
type Parts struct {
	orders   *orders
	leases   *leases
	starter  *starter
	stopper  *stopper
	evictor  *evictor
	mover    *mover
	balancer *balancer
	replacer *replacer
}

// instancesConfig holds what the [Parts] use besides the view and the term.
type instancesConfig struct {
	Recovery  *recovery
	Notary    *notary
	Placer    *placer
	Modules   *moduleKeeper
	Providers *providerKeeper
	Router    *router
	Apps      Apps
	// SpareNodes returns the live nodes whose loss would end no quorum.
	SpareNodes func() (nodeIDs []string)
	// FlushDNS removes the addresses of drained nodes from DNS, or soon gives up; may be nil.
	FlushDNS func(context.Context)
	// Tracer traces relocations; nil for none.
	Tracer trace.Tracer
}

// newParts creates the parts of a term. Each gets only what it uses, and of the other parts only
// those before it.
func newParts(v *View, t *term, cfg instancesConfig) *Parts {
	nodes, p := v.directory, &Parts{}
	p.orders = &orders{term: t, nodes: nodes, local: v.local, ledger: v.ledger, plans: t.plans}
	p.leases = &leases{
		term: t, nodes: nodes, fsm: v.fsm, plans: t.plans,
		recovery: cfg.Recovery, orders: p.orders, reporters: v.reporters, granted: map[grant]time.Time{}, withheld: map[string]int{},
	}
	p.starter = &starter{
		term: t, nodes: nodes, fsm: v.fsm, ledger: v.ledger, plans: t.plans, log: v.log,
		apps: cfg.Apps, leases: p.leases, modules: cfg.Modules, notary: cfg.Notary, orders: p.orders, placer: cfg.Placer,
		providers: cfg.Providers, recovery: cfg.Recovery, router: cfg.Router,
	}
	p.stopper = &stopper{
		term: t, nodes: nodes, fsm: v.fsm, ledger: v.ledger, plans: t.plans, usages: v.usages,
		orders: p.orders, recovery: cfg.Recovery,
	}
	p.evictor = &evictor{
		stopper: p.stopper, notary: cfg.Notary, local: v.local, log: v.log,
		next: make(chan *eviction, 1), failedAt: map[string]time.Time{},
	}
	p.mover = &mover{
		term: t, nodes: nodes, cluster: v.cluster, fsm: v.fsm, peers: v.peers, local: v.local, ledger: v.ledger, plans: t.plans,
		usages: v.usages, usage: v.usage, metrics: v.metrics, log: v.log, tracer: cfg.Tracer, spareNodes: cfg.SpareNodes,
		leases: p.leases, modules: cfg.Modules, orders: p.orders, placer: cfg.Placer, recovery: cfg.Recovery, router: cfg.Router,
		evictor: p.evictor,
	}
	p.balancer = &balancer{mover: p.mover, flushDNS: cfg.FlushDNS}
	p.replacer = &replacer{
		term: t, nodes: nodes, ledger: v.ledger, plans: t.plans, log: v.log,
		orders: p.orders, recovery: cfg.Recovery, router: cfg.Router, stopper: p.stopper,
	}
	return p
}
