package controlplane

import (
	"context"
	"sync"
	"time"
)

// Run leads the cluster whenever this node is elected, until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	if err := s.registerMetrics(); err != nil {
		return err
	}
	s.copies.readCopies()
	var term uint64
	stop := func() {}
	defer func() { stop() }()
	var g sync.WaitGroup
	defer g.Wait()
	g.Go(func() { s.copies.followEpochs(ctx) })
	g.Go(func() { s.copies.keepOrphans(ctx, s.settled) })
	g.Go(func() { s.copies.keepCopies(ctx) })
	g.Go(func() { s.keepBoard(ctx) })
	g.Go(func() { s.vacancy.watchLeader(ctx) })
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
	s.setLead(l)
	defer s.setLead(nil)
	clusterEvent(l.ctx, s.local, "leader.elected", s.cfg.NodeID, s.cfg.NodeName, nil)

	var g sync.WaitGroup
	g.Go(l.recovery.collect)
	g.Go(l.recovery.collectLateCopies)
	g.Go(l.mover.stopDuplicates)
	g.Go(l.members.watchMembers)
	g.Go(l.losses.watchLosses)
	g.Go(l.mover.relocate)
	g.Go(func() { l.evictor.run(l.apps.Note) })
	g.Go(l.mover.followVoters)
	g.Go(l.balancer.keepReturning)
	g.Go(l.balancer.keepEvacuating)
	g.Go(func() { l.leases.dateEarlier(s.cfg.ConfiguredAt) })
	g.Go(l.modules.maintainModules)
	g.Go(l.starter.giveUpUnanswered)
	g.Go(l.notary.run)
	g.Go(l.apps.Run)
	g.Go(l.providers.keepProviders)
	g.Go(func() { l.router.keepRoutes(l.replacer.finishUpdates) })
	g.Go(l.providers.foundReplicasForAutoTLS)
	select {
	case <-l.recovery.done():
		s.metrics.recovery.Observe(time.Since(began).Seconds())
		log.InfoContext(ctx, "leading", "duration", time.Since(began), "missing", l.recovery.missing())
	case <-ctx.Done():
	}
	g.Wait() // they end with ctx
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
