package controlplane

import (
	"context"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// lead is one term of leadership, with its parts.
type lead struct {
	*term

	recovery  *recovery
	notary    *notary
	leases    *leases
	placer    *placer
	orders    *orders
	modules   *moduleKeeper
	router    *router
	providers *providerKeeper
	starter   *starter
	stopper   *stopper
	evictor   *evictor
	losses    *lossWatch
	mover     *mover
	balancer  *balancer
	replacer  *replacer
	updater   *updater
	rollouts  *rollouts
	restores  *restoreKeeper
	registrar *registrar
	members   *memberWatch

	regranting   turns // by instance id
	previewTurns turns // by app
}

// newLead creates the parts of a leadership. Each gets only what it uses, and of the other
// parts only those before it.
func (s *Server) newLead(ctx context.Context, number uint64, began time.Time) *lead {
	nodes, log := s.directory, s.cfg.Log
	t := &term{
		nodes: nodes, cluster: s.cluster, fsm: s.fsm, peers: s.peers, log: log, ctx: ctx, began: began, plans: s.ledger.Lead(),
		fence: &pb.Fence{Term: number, LeaderId: s.cfg.NodeID, LeaderAddr: s.cfg.RPCAddr}, checks: s.checks,
	}
	l := &lead{term: t}
	l.orders = &orders{term: t, nodes: nodes, local: s.local, ledger: s.ledger, plans: t.plans}
	l.recovery = &recovery{
		term: t, nodes: nodes, cluster: s.cluster, fsm: s.fsm, started: s.started, ledger: s.ledger, log: log,
		recoveryWindow: s.cfg.RecoveryWindow,
		copies:         s.copies, recovered: make(chan struct{}), allCopied: make(chan struct{}), answered: map[string]struct{}{},
		copied: map[string]struct{}{}, gone: map[string]struct{}{}, asking: map[string]struct{}{},
	}
	l.notary = &notary{term: t, cluster: s.cluster, fsm: s.fsm, ledger: s.ledger, log: log, recovery: l.recovery}
	l.notary.follow()
	t.plans.Sign, t.plans.CheckMove = l.notary.sign, l.notary.checkMove
	l.members = &memberWatch{
		term: t, cluster: s.cluster, fsm: s.fsm, local: s.local, log: log, inherited: s.fsm.Nodes(), seen: map[string]string{},
	}
	l.leases = &leases{
		term: t, nodes: nodes, fsm: s.fsm, plans: t.plans,
		recovery: l.recovery, orders: l.orders, reporters: s.reporters, granted: map[grant]time.Time{}, withheld: map[string]int{},
	}
	l.placer = &placer{
		nodes: nodes, cluster: s.cluster, fsm: s.fsm, board: s.board, metrics: s.metrics, usages: s.usages,
		objectHosts: s.cfg.ObjectHosts, dataLeader: s.cfg.DataLeader, notary: l.notary, recovery: l.recovery,
	}
	l.modules = &moduleKeeper{
		term: t, nodes: nodes, cluster: s.cluster, peers: s.peers, lossGrace: &s.lossGrace, ledger: s.ledger, metrics: s.metrics,
		log: log, interval: s.cfg.ModuleRound, soon: make(chan struct{}, 1),
		inventory: s.inventory, placer: l.placer, recovery: l.recovery,
	}
	l.router = &router{
		term: t, nodes: nodes, cluster: s.cluster, peers: s.peers, ledger: s.ledger, log: log, moreHosts: make(chan struct{}, 1),
		notary: l.notary, recovery: l.recovery, more: make(chan struct{}, 1), sent: map[string]*pb.SetRoutesRequest{},
	}
	l.providers = &providerKeeper{
		term: t, nodes: nodes, cluster: s.cluster, fsm: s.fsm, board: s.board, log: log, version: s.cfg.Version,
		registry: s.registry, moreProviders: make(chan struct{}, 1), failures: map[string]map[string]string{},
	}
	l.starter = &starter{
		term: t, nodes: nodes, fsm: s.fsm, ledger: s.ledger, plans: t.plans, log: log,
		apps: s.apps, leases: l.leases, modules: l.modules, notary: l.notary, orders: l.orders, placer: l.placer,
		providers: l.providers, recovery: l.recovery, router: l.router,
	}
	l.stopper = &stopper{
		term: t, nodes: nodes, fsm: s.fsm, ledger: s.ledger, plans: t.plans, usages: s.usages,
		orders: l.orders, recovery: l.recovery,
	}
	l.evictor = &evictor{
		stopper: l.stopper, local: s.local, log: log, next: make(chan *eviction, 1), failedAt: map[string]time.Time{},
	}
	l.losses = &lossWatch{
		term: t, nodes: nodes, cluster: s.cluster, fsm: s.fsm, local: s.local, lossGrace: &s.lossGrace, ledger: s.ledger,
		reporters: s.reporters, metrics: s.metrics, log: log,
		copies: s.copies, modules: l.modules, recovery: l.recovery,
	}
	l.mover = &mover{
		term: t, nodes: nodes, cluster: s.cluster, fsm: s.fsm, peers: s.peers, local: s.local, ledger: s.ledger, plans: t.plans,
		usages: s.usages, usage: s.usage, metrics: s.metrics, log: log, tracer: s.cfg.Tracer, spareNodes: s.cfg.SpareNodes,
		leases: l.leases, modules: l.modules, orders: l.orders, placer: l.placer, recovery: l.recovery, router: l.router,
		evictor: l.evictor,
	}
	l.balancer = &balancer{mover: l.mover}
	l.replacer = &replacer{
		term: t, nodes: nodes, ledger: s.ledger, plans: t.plans, log: log,
		orders: l.orders, recovery: l.recovery, router: l.router, stopper: l.stopper,
	}
	l.updater = &updater{
		term: t, cluster: s.cluster, fsm: s.fsm, ledger: s.ledger, updating: s.updating,
		apps: s.apps, notary: l.notary, providers: l.providers,
	}
	l.rollouts = &rollouts{
		term: t, nodes: nodes, cluster: s.cluster, fsm: s.fsm, local: s.local, ledger: s.ledger, plans: t.plans, usage: s.usage,
		updating: s.updating, log: log, historyTime: s.cfg.HistoryTime, data: s.dataClient, secrets: s.secrets,
		apps: s.apps, notary: l.notary, recovery: l.recovery, router: l.router, starter: l.starter, stopper: l.stopper,
		evictor: l.evictor, moreTasks: make(chan struct{}, 1), controls: map[string]*releaseControl{},
	}
	l.restores = &restoreKeeper{server: s, term: t, rollouts: l.rollouts}
	l.registrar = &registrar{
		term: t, nodes: nodes, cluster: s.cluster, fsm: s.fsm, ledger: s.ledger, log: log,
		copies: s.copies, losses: l.losses, recovery: l.recovery, doubted: map[string]time.Time{},
	}
	return l
}
