package controlplane

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/internal/retry"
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
	losses    *lossWatch
	mover     *mover
	replacer  *replacer
	updater   *updater
	rollouts  *rollouts
	registrar *registrar
	members   *memberWatch
}

// newLead creates the parts of a leadership. Each uses only those before it.
func (s *Server) newLead(ctx context.Context, number uint64, began time.Time) *lead {
	t := &term{
		base: s.base, ctx: ctx, began: began, plans: s.ledger.Lead(),
		fence: &pb.Fence{Term: number, LeaderId: s.cfg.NodeID, LeaderAddr: s.cfg.RPCAddr},
	}
	l := &lead{term: t, recovery: newRecovery(t, s.copies), orders: &orders{term: t}}
	l.notary = newNotary(t, l.recovery)
	t.plans.Sign = l.notary.sign
	l.members = &memberWatch{term: t, seen: map[string]string{}}
	l.leases = &leases{term: t, recovery: l.recovery, orders: l.orders, granted: map[grant]time.Time{}}
	l.placer = &placer{term: t, notary: l.notary, recovery: l.recovery}
	l.modules = &moduleKeeper{term: t, inventory: s.inventory, placer: l.placer, recovery: l.recovery}
	l.router = &router{term: t, recovery: l.recovery, more: make(chan struct{}, 1), sent: map[string]*pb.SetRoutesRequest{}}
	l.providers = &providerKeeper{term: t, registry: s.registry, moreProviders: make(chan struct{}, 1),
		failures: map[string]map[string]string{}}
	l.starter = &starter{term: t, apps: s.apps, leases: l.leases, modules: l.modules, notary: l.notary, orders: l.orders,
		placer: l.placer, providers: l.providers, recovery: l.recovery, router: l.router}
	l.stopper = &stopper{term: t, orders: l.orders, recovery: l.recovery}
	l.losses = &lossWatch{term: t, copies: s.copies, modules: l.modules, recovery: l.recovery}
	l.mover = &mover{term: t, leases: l.leases, modules: l.modules, orders: l.orders, placer: l.placer, recovery: l.recovery,
		router: l.router}
	l.replacer = &replacer{term: t, orders: l.orders, recovery: l.recovery, router: l.router, stopper: l.stopper}
	l.updater = &updater{term: t, apps: s.apps, notary: l.notary, providers: l.providers}
	l.rollouts = &rollouts{term: t, apps: s.apps, notary: l.notary, recovery: l.recovery, router: l.router, starter: l.starter,
		stopper: l.stopper, moreTasks: make(chan struct{}, 1), controls: map[string]*releaseControl{}}
	l.registrar = &registrar{term: t, copies: s.copies, losses: l.losses, recovery: l.recovery, doubted: map[string]time.Time{}}
	return l
}

// Run leads the cluster whenever this node is elected, until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	if err := s.registerMetrics(); err != nil {
		return err
	}
	s.copies.readCopies()
	var term uint64
	stop := func() {}
	defer func() { stop() }()
	var g errgroup.Group
	defer func() { _ = g.Wait() }() // they return no errors
	g.Go(func() error { s.copies.followEpochs(ctx); return nil })
	g.Go(func() error { s.copies.keepOrphans(ctx, s.settled); return nil })
	g.Go(func() error { s.copies.keepCopies(ctx); return nil })
	g.Go(func() error { s.keepBoard(ctx); return nil })
	g.Go(func() error { s.vacancy.watchLeader(ctx); return nil })
	for {
		changed := s.cluster.Changed()
		now := s.cluster.Leadership()
		switch {
		case !now.Self && term != 0:
			stop()
			stop, term = func() {}, 0
		case now.Self && now.Term != term:
			stop()
			stop, term = s.startLeading(ctx, now.Term), now.Term
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// startLeading leads in the background. The returned function ends that and waits for it.
func (s *Server) startLeading(ctx context.Context, term uint64) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.leadTerm(ctx, term)
	}()
	return func() { cancel(); <-done }
}

func (s *Server) leadTerm(ctx context.Context, term uint64) {
	began := time.Now()
	log := s.cfg.Log.With("term", term)
	if err := s.cluster.Barrier(ctx); err != nil {
		if ctx.Err() != nil {
			return
		}
		log.WarnContext(ctx, "could not take over the leadership; transferring it to another voter", "err", err)
		if err := s.cluster.TransferLeadership(ctx); err != nil {
			log.ErrorContext(ctx, "could not transfer the leadership", "err", err)
		}
		return
	}
	if !s.waitFounded(ctx) {
		return
	}
	// followEpochs may lag a little behind the log
	s.ledger.EpochsRaised(s.fsm.Nodes(), s.reporters.reporting, time.Now())
	l := s.newLead(ctx, term, began)
	defer l.plans.End()
	for l.notary.admitVoter(ctx, s.cfg.NodeID) != nil { // before this node registers its new version
		if !retry.Pause(ctx, adoptLook) {
			return
		}
	}
	s.setLead(l)
	defer s.setLead(nil)
	s.clusterEvent(l.ctx, "leader.elected", s.cfg.NodeID, s.cfg.NodeName, nil)

	var g errgroup.Group
	g.Go(func() error { l.recovery.collect(); return nil })
	g.Go(func() error { l.recovery.collectLateCopies(); return nil })
	g.Go(func() error { l.mover.stopDuplicates(); return nil })
	g.Go(func() error { l.members.watchMembers(); return nil })
	g.Go(func() error { l.losses.watchLosses(); return nil })
	g.Go(func() error { l.mover.relocate(); return nil })
	g.Go(func() error { l.modules.maintainModules(); return nil })
	g.Go(func() error { l.starter.giveUpUnanswered(); return nil })
	g.Go(func() error { l.notary.run(); return nil })
	g.Go(func() error { renewer{s, l}.run(); return nil })
	g.Go(func() error { l.providers.keepProviders(); return nil })
	g.Go(func() error { l.rollouts.run(); return nil })
	g.Go(func() error { l.rollouts.followTasks(); return nil })
	g.Go(func() error { l.router.keepRoutes(l.replacer.finishUpdates); return nil })
	g.Go(func() error { l.providers.foundReplicasForAutoTLS(); return nil })
	select {
	case <-l.recovery.recovered:
		s.metrics.recovery.Observe(time.Since(began).Seconds())
		log.InfoContext(ctx, "leading", "duration", time.Since(began), "missing", l.recovery.missing())
	case <-ctx.Done():
	}
	_ = g.Wait() // they return no errors, and end with ctx
	log.InfoContext(ctx, "no longer leading")
}

// waitFounded waits until the cluster has its id and its authority, which its founder writes after
// the first election.
func (s *Server) waitFounded(ctx context.Context) bool {
	for {
		changed, edited := s.cluster.Changed(), s.fsm.Changed()
		if s.cluster.ClusterID() != "" && (!s.cfg.Authenticated || s.fsm.Security() != nil) {
			return true
		}
		select {
		case <-changed:
		case <-edited:
		case <-ctx.Done():
			return false
		}
	}
}

func (s *Server) setLead(l *lead) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lead = l
}
