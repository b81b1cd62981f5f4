package controlplane

import (
	"context"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/view"
)

// Run leads the cluster whenever this node is elected, until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	if err := s.registerMetrics(); err != nil {
		return err
	}
	s.Copies.ReadFile()
	var term uint64
	stop := func() {}
	defer func() { stop() }()
	var g sync.WaitGroup
	defer g.Wait()
	g.Go(func() { s.Copies.FollowEpochs(ctx) })
	g.Go(func() { s.Copies.KeepOrphans(ctx, s.settled) })
	g.Go(func() { s.Copies.KeepFile(ctx) })
	g.Go(func() { s.keepBoard(ctx) })
	g.Go(func() { s.Vacancy.Run(ctx) })
	for {
		changed := s.Cluster.Changed()
		now := s.Cluster.Leadership()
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
	if err := s.Cluster.Barrier(ctx); err != nil {
		if ctx.Err() != nil {
			return
		}
		log.WarnContext(ctx, "could not take over the leadership; transferring it to another voter", "err", err)
		if err := s.Cluster.TransferLeadership(ctx); err != nil {
			log.ErrorContext(ctx, "could not transfer the leadership", "err", err)
		}
		return
	}
	if !s.waitFounded(ctx) {
		return
	}
	// FollowEpochs may lag a little behind the log
	s.Ledger.EpochsRaised(s.FSM.Nodes(), s.Reporters.Reporting, time.Now())
	l := s.newLead(ctx, term, began)
	defer l.Plans.End()
	s.setLead(l)
	defer s.setLead(nil)
	view.ClusterEvent(l.Ctx, s.Local, "leader.elected", s.cfg.NodeID, s.cfg.NodeName, nil)

	var g sync.WaitGroup
	g.Go(l.recovery.Collect)
	g.Go(l.recovery.CollectLateCopies)
	g.Go(l.Mover.StopDuplicates)
	g.Go(l.members.Run)
	g.Go(l.losses.Run)
	g.Go(l.Mover.Relocate)
	g.Go(func() { l.Evictor.Run(l.apps.Note) })
	g.Go(l.Mover.FollowVoters)
	g.Go(l.Balancer.KeepReturning)
	g.Go(l.Balancer.KeepEvacuating)
	g.Go(func() { l.Leases.DateEarlier(s.cfg.ConfiguredAt) })
	g.Go(l.modules.Run)
	g.Go(l.Starter.GiveUpUnanswered)
	g.Go(l.notary.Run)
	g.Go(l.apps.Run)
	g.Go(l.providers.Run)
	g.Go(func() { l.router.Run(l.Replacer.FinishUpdates) })
	g.Go(l.providers.FoundReplicasForAutoTLS)
	select {
	case <-l.recovery.Done():
		s.Metrics.Recovery.Observe(time.Since(began).Seconds())
		log.InfoContext(ctx, "leading", "duration", time.Since(began), "missing", l.recovery.Missing())
	case <-ctx.Done():
	}
	g.Wait() // they end with ctx
	log.InfoContext(ctx, "no longer leading")
}

// waitFounded waits until the cluster has its id and its authority, which its founder writes after
// the first election.
func (s *Server) waitFounded(ctx context.Context) bool {
	for {
		changed, edited := s.Cluster.Changed(), s.FSM.Changed()
		if s.Cluster.ClusterID() != "" && (!s.cfg.Authenticated || s.FSM.Security() != nil) {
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
