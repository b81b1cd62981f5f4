package instances

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/modules"
	"github.com/wasmatrix/wasmatrix/controlplane/providers"
	"github.com/wasmatrix/wasmatrix/controlplane/routing"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
)

// Parts holds the parts that start, move and stop instances during one term.
type Parts struct {
	orders   *orders
	Leases   *Leases
	Starter  *Starter
	Stopper  *Stopper
	Evictor  *Evictor
	Mover    *Mover
	Balancer *Balancer
	Replacer *Replacer
}

// Config holds what the [Parts] use besides the view and the term.
type Config struct {
	Recovery  *leadership.Recovery
	Notary    *leadership.Notary
	Placer    *Placer
	Modules   *modules.Keeper
	Providers *providers.Keeper
	Router    *routing.Router
	Apps      Apps
	// SpareNodes returns the live nodes whose loss would end no quorum.
	SpareNodes func() (nodeIDs []string)
	// FlushDNS removes the addresses of drained nodes from DNS, or soon gives up; may be nil.
	FlushDNS func(context.Context)
	// Tracer traces relocations; nil for none.
	Tracer trace.Tracer
}

// New creates the parts of a term. Each gets only what it uses, and of the other parts only
// those before it.
func New(v *view.View, t *leadership.Term, cfg Config) *Parts {
	nodes, p := v.Directory, &Parts{}
	p.orders = &orders{term: t, nodes: nodes, local: v.Local, ledger: v.Ledger, plans: t.Plans}
	p.Leases = &Leases{
		term: t, nodes: nodes, fsm: v.FSM, plans: t.Plans,
		recovery: cfg.Recovery, orders: p.orders, reporters: v.Reporters,
		granted: map[grant]time.Time{}, withheld: map[string]int{},
	}
	p.Starter = &Starter{
		term: t, nodes: nodes, fsm: v.FSM, ledger: v.Ledger, plans: t.Plans, log: v.Log,
		apps: cfg.Apps, leases: p.Leases, modules: cfg.Modules, notary: cfg.Notary, orders: p.orders, placer: cfg.Placer,
		providers: cfg.Providers, recovery: cfg.Recovery, router: cfg.Router,
	}
	p.Stopper = &Stopper{
		term: t, nodes: nodes, fsm: v.FSM, ledger: v.Ledger, plans: t.Plans, usages: v.Usages,
		orders: p.orders, recovery: cfg.Recovery,
	}
	p.Evictor = &Evictor{
		stopper: p.Stopper, notary: cfg.Notary, local: v.Local, log: v.Log,
		next: make(chan *eviction, 1), failedAt: map[string]time.Time{},
	}
	p.Mover = &Mover{
		term: t, nodes: nodes, cluster: v.Cluster, fsm: v.FSM, peers: v.Peers, local: v.Local, ledger: v.Ledger, plans: t.Plans,
		usages: v.Usages, usage: v.Usage, metrics: v.Metrics, log: v.Log, tracer: cfg.Tracer, spareNodes: cfg.SpareNodes,
		leases: p.Leases, modules: cfg.Modules, orders: p.orders, placer: cfg.Placer, recovery: cfg.Recovery, router: cfg.Router,
		evictor: p.Evictor,
	}
	p.Leases.gather = p.Mover.gather
	p.Balancer = &Balancer{Mover: p.Mover, flushDNS: cfg.FlushDNS}
	p.Replacer = &Replacer{
		term: t, nodes: nodes, ledger: v.Ledger, plans: t.Plans, log: v.Log,
		orders: p.orders, recovery: cfg.Recovery, router: cfg.Router, stopper: p.Stopper,
	}
	return p
}
