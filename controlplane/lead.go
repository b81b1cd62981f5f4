package controlplane

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// lead is the state of one term of leadership.
type lead struct {
	ctx   context.Context // ends with the leadership
	fence *pb.Fence
	term  *ledger.Term // what this leader starts, moves and stops
	began time.Time
	// Closed when recovery is over.
	recovered chan struct{}
	// Closed when all voters have sent their copies of silent nodes.
	allCopied chan struct{}
	// Has a token when all nodes should be sent the provider table immediately.
	moreProviders chan struct{}

	routing routing

	tabling sync.Mutex // guards tables; held while a provider table is built
	tables  uint64

	mu sync.Mutex // guards all below

	answered map[string]struct{} // ids of nodes that follow this leader and have sent it their records
	copied   map[string]struct{} // ids of voters that have sent their copies of silent nodes
	gone     map[string]struct{} // ids of nodes that refused the connection, so nothing runs there
	asking   map[string]struct{} // ids of nodes that are being asked now
	granted  map[grant]time.Time // when this leader last granted each lease
	// Node id → provider id → the error that the node reported for the provider.
	failures map[string]map[string]string
	seen     map[string]string // node id → last seen state, to detect changes
	// By module hash: the nodes that had the module in the last round. Replaced, never modified.
	holders map[string][]cluster.Member
	// By module hash: the nodes that had compiled it then. Replaced, never modified.
	ready map[string][]cluster.Member
	// How many needed modules no node had in the last round.
	lostModules int
}

// keepsModule returns the ids of some nodes that held the module in the last round.
func (l *lead) keepsModule(hash string) []string {
	const most = 3
	l.mu.Lock()
	defer l.mu.Unlock()
	var ids []string
	for _, m := range l.holders[hash][:min(most, len(l.holders[hash]))] {
		ids = append(ids, m.NodeID)
	}
	return ids
}

// Run leads the cluster whenever this node is elected, until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	if err := s.registerMetrics(); err != nil {
		return err
	}
	s.readCopies()
	var term uint64
	stop := func() {}
	defer func() { stop() }()
	var g errgroup.Group
	defer func() { _ = g.Wait() }() // they return no errors
	g.Go(func() error { s.followEpochs(ctx); return nil })
	g.Go(func() error { s.keepOrphans(ctx); return nil })
	g.Go(func() error { s.keepCopies(ctx); return nil })
	g.Go(func() error { s.keepBoard(ctx); return nil })
	g.Go(func() error { s.watchLeader(ctx); return nil })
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
	if !s.waitNamed(ctx) {
		return
	}
	// followEpochs may lag a little behind the log
	s.ledger.EpochsRaised(s.fsm.Nodes(), s.reporters.reporting, time.Now())
	l := &lead{
		ctx:           ctx,
		began:         began,
		fence:         &pb.Fence{Term: term, LeaderId: s.cfg.NodeID, LeaderAddr: s.cfg.RPCAddr},
		term:          s.ledger.Lead(),
		recovered:     make(chan struct{}),
		allCopied:     make(chan struct{}),
		answered:      map[string]struct{}{},
		gone:          map[string]struct{}{},
		copied:        map[string]struct{}{},
		asking:        map[string]struct{}{},
		granted:       map[grant]time.Time{},
		failures:      map[string]map[string]string{},
		moreProviders: make(chan struct{}, 1),
		seen:          map[string]string{},
		routing:       routing{more: make(chan struct{}, 1), sent: map[string]*pb.SetRoutesRequest{}},
	}
	defer l.term.End()
	s.setLead(l)
	defer s.setLead(nil)
	s.clusterEvent(l.ctx, "leader.elected", s.cfg.NodeID, s.cfg.NodeName, nil)

	var g errgroup.Group
	g.Go(func() error { s.collect(l); return nil })
	g.Go(func() error { s.collectLateCopies(l); return nil })
	g.Go(func() error { s.stopDuplicates(l); return nil })
	g.Go(func() error { s.watchMembers(l); return nil })
	g.Go(func() error { s.watchLosses(l); return nil })
	g.Go(func() error { s.relocate(l); return nil })
	g.Go(func() error { s.maintainModules(l); return nil })
	g.Go(func() error { s.giveUpUnanswered(l); return nil })
	g.Go(func() error { renewer{s, l}.run(); return nil })
	g.Go(func() error { s.keepProviders(l); return nil })
	g.Go(func() error { s.apps().carryOut(l); return nil })
	g.Go(func() error { s.keepRoutes(l); return nil })
	g.Go(func() error { s.foundReplicasForAutoTLS(l); return nil })
	g.Go(func() error { s.carryOutUpdates(l); return nil })
	select {
	case <-l.recovered:
		s.metrics.recovery.Observe(time.Since(began).Seconds())
		log.InfoContext(ctx, "leading", "duration", time.Since(began), "missing", s.missing(l))
	case <-ctx.Done():
	}
	_ = g.Wait() // they return no errors, and end with ctx
	log.InfoContext(ctx, "no longer leading")
}

// waitNamed waits until the cluster has its id, which its founder writes after the first election.
func (s *Server) waitNamed(ctx context.Context) bool {
	for {
		changed := s.cluster.Changed()
		if s.cluster.ClusterID() != "" {
			return true
		}
		select {
		case <-changed:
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

// recovering reports whether the ledger is still being rebuilt.
func (l *lead) recovering() bool {
	select {
	case <-l.recovered:
		return false
	default:
		return true
	}
}

// waitRecovered waits until recovery is over.
func (l *lead) waitRecovered(ctx context.Context) error {
	select {
	case <-l.recovered:
		return nil
	case <-ctx.Done():
		return rpc.Errorf(rpc.Timeout, "the new leader is still asking the nodes for their instances; try again: %w", ctx.Err())
	case <-l.ctx.Done():
		return rpc.Errorf(rpc.NoLeader, "the leader changed; try again")
	}
}

func (l *lead) hasAnswered(nodeID string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, ok := l.answered[nodeID]
	return ok
}

// missing returns the names of nodes whose instances are not known for certain: reachable nodes
// that have not answered this leader, and dead nodes that had instances.
func (s *Server) missing(l *lead) []string {
	var names []string
	for _, m := range s.cluster.Members() {
		silent := reachable(m) && !l.hasAnswered(m.NodeID)
		died := m.State == "dead" && s.ledger.Usage(m.NodeID).Instances > 0
		if silent || died {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return names
}
