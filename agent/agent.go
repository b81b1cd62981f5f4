package agent

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

// Voter is a member of the Raft quorum. The agent reports to every voter.
type Voter struct {
	NodeID string
	Addr   string // gRPC address; empty if unknown
}

// VoterFinder tells the agent who the voters are.
type VoterFinder interface {
	// Voters returns the current voters.
	Voters() []Voter
	// Changed returns a channel that is closed when the result of Voters may have changed.
	Changed() <-chan struct{}
	// Term returns this node's current Raft term. If the node is a voter, it has not voted in a
	// later term.
	Term() uint64
}

// Agent runs instances on one node. It accepts orders as soon as New returns, and reports to the
// voters while Run runs. It checks orders and knows the live instances. Its parts do the rest.
type Agent struct {
	cfg     Config
	self    identity
	bootID  string
	log     *slog.Logger
	engine  *wasm.Engine
	peers   *rpc.Peers
	voters  VoterFinder
	metrics *metrics

	// DESIGN.md describes these parts.
	facts    *facts
	recorder *recorder
	reports  *reports
	modules  *modules
	contact  *contact
	guests   *guests
	handlers *handlers

	logLimits outputLimits
	healthy   atomic.Bool
	leaving   atomic.Bool // no scheduled run begins

	life context.Context // ends with Run
	end  context.CancelCauseFunc
	work sync.WaitGroup // goroutines and calls that Run waits for

	mu        sync.Mutex // guards the fields below; DESIGN.md has the lock order
	term      uint64     // the highest of any order so far
	leader    Leader
	epoch     uint64               // the highest of this node that the agent has heard of
	live      map[string]*instance // by instance ID; the newest generation of each
	outputs   map[string]*output   // by instance ID; of live instances and those that ended last
	retention retention
	closing   bool          // rejects further orders
	resumed   chan struct{} // closed once the cluster has said which recovered instances may run
}

// Leader is the sender of the order with the highest term.
type Leader struct {
	NodeID string
	Addr   string
	Term   uint64
}

// New returns an agent that runs guests with engine, keeps modules in store and connects to other
// nodes through peers. The caller must keep these open until Run has returned.
func New(cfg Config, engine *wasm.Engine, store *modulestore.Store, peers *rpc.Peers, voters VoterFinder) (*Agent, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	boot, err := uuid.NewRandom()
	if err != nil {
		return nil, err
	}
	a := &Agent{
		cfg:       cfg,
		self:      identity{id: cfg.NodeID, name: cfg.NodeName},
		bootID:    boot.String(),
		log:       cfg.Log,
		engine:    engine,
		peers:     peers,
		voters:    voters,
		metrics:   newMetrics(),
		facts:     newFacts(cfg.NodeID + "/" + boot.String() + "/"),
		contact:   newContact(),
		logLimits: outputLimits{bytes: cfg.LogBytes, rate: cfg.LogRate, burst: cfg.LogBurst},
		live:      map[string]*instance{},
		outputs:   map[string]*output{},
		resumed:   make(chan struct{}),
		retention: retention{maxAge: cfg.KeepEnded, maxRecords: cfg.KeepRecords, maxLogs: cfg.KeepLogs},
	}
	a.life, a.end = context.WithCancelCause(context.Background())
	a.recorder = newRecorder(a.self, a.facts)
	a.reports = newReports(a)
	a.modules = newModules(a, store)
	a.guests = newGuests(a)
	a.handlers = newHandlers(a)
	if err := a.metrics.register(cfg.Registerer, a); err != nil {
		return nil, err
	}
	return a, a.openJournal()
}

// Run reports to the voters and removes expired records until ctx ends. When it returns, all
// instances and all goroutines of the agent have ended.
func (a *Agent) Run(ctx context.Context) error {
	a.healthy.Store(true)
	defer a.healthy.Store(false)

	stopJournal := a.recorder.runJournal()
	a.startResumed()
	g, gctx := errgroup.WithContext(ctx)
	if a.recorder.journal != nil {
		g.Go(func() error { return a.noteFuel(gctx) })
		g.Go(func() error { return a.recorder.numberJournal(gctx) })
	}
	g.Go(func() error { return a.reports.run(gctx) })
	g.Go(func() error { return a.sweep(gctx) })
	g.Go(func() error { return a.modules.preparer.run(gctx) })
	err := g.Wait()

	a.mu.Lock()
	a.closing = true
	a.mu.Unlock()
	a.end(errLeaving)
	a.work.Wait()
	a.handlers.lanes.close()
	a.contact.expiry.Stop()
	if errors.Is(err, context.Canceled) {
		err = nil
	}
	return errors.Join(err, stopJournal())
}

// Register registers the agent's gRPC services.
func (a *Agent) Register(s grpc.ServiceRegistrar) {
	pb.RegisterNodeAgentServiceServer(s, &agentService{agent: a})
	pb.RegisterModuleServiceServer(s, &moduleService{agent: a})
	pb.RegisterNodeTrialServiceServer(s, &trialService{agent: a})
}

// StopAll is the last step of an orderly exit, before the context of Run is canceled. It rejects
// further orders, stops every instance and gives the voters a moment to receive the changes. It
// gives up when ctx ends.
func (a *Agent) StopAll(ctx context.Context) {
	if deadline, ok := ctx.Deadline(); ok {
		defer time.AfterFunc(time.Until(deadline)-leaveWithin, a.handlers.endOvertime).Stop()
	}
	a.mu.Lock()
	a.closing = true
	all := make([]*instance, 0, len(a.live))
	for _, i := range a.live {
		i.stop(errLeaving)
		all = append(all, i)
	}
	a.mu.Unlock()
	for _, i := range all {
		select {
		case <-i.done:
		case <-ctx.Done():
			a.log.WarnContext(ctx, "instances did not end in time", "err", context.Cause(ctx))
			return
		}
	}
	a.reports.flush(ctx)
}

// Term returns the highest term of any order so far.
func (a *Agent) Term() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.term
}

// Leader returns the sender of the order with the highest term, or the zero value before the first
// order.
func (a *Agent) Leader() Leader {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.leader
}

// find returns a live instance, or nil.
func (a *Agent) find(id string) *instance {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.live[id]
}

// BootID returns the random ID that the agent chose when it started.
func (a *Agent) BootID() string { return a.bootID }

// Load returns the resources committed to live instances.
func (a *Agent) Load() *pb.NodeLoad { return a.facts.load().message() }

// Counts returns the number of records with each status. Statuses without records are omitted.
func (a *Agent) Counts() map[pb.InstanceStatus]int { return a.facts.countByStatus() }

// RecordEvent adds an event to the agent's reports. It sets the event's ID, and its time and node
// if they are missing.
func (a *Agent) RecordEvent(e *pb.Event) {
	if e.Time == nil {
		e.Time = timestamppb.Now()
	}
	e.NodeId = cmp.Or(e.NodeId, a.cfg.NodeID)
	a.facts.record(e)
}
