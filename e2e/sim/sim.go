package sim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/health"
	"github.com/wasmatrix/wasmatrix/e2e/chaos"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

const (
	// voters is the maximum number of voters.
	voters = 3
	// formsWithin and settlesWithin limit how long the cluster may take to form again after the
	// faults, and then to be without violations. They are the same as in package chaos.
	formsWithin, settlesWithin = 2 * time.Minute, time.Minute
	// staysFor is how long it must then stay without violations.
	staysFor = 20 * time.Second
	// gossipEvery is the interval between gossip steps.
	gossipEvery = 5 * pace
)

// Sim is a simulated schedule.
type Sim struct {
	Seed  uint64
	Shape chaos.Shape
	// Number of clients.
	Clients int
	// Whether clients also update instances.
	Updates bool
	// Whether instances must not run twice (on_partition stop).
	Once bool
	// Whether the leader also updates a group of instances.
	Fleet bool
	// Whether instances with a cron schedule run, and are updated.
	Jobs bool
	// Whether an app with a step is deployed again and again.
	Releases bool
	// Whether a process with copies is deployed and scaled again and again.
	Copies bool
	// Directory for the journals and the history.
	Dir string
	// Logger of the nodes; may be nil.
	Log *slog.Logger
	// Plant, if set, intercepts all requests to nodes, to inject bugs.
	Plant func(node string, req any, serve func() (any, error)) (any, error)

	script  func(*load) // replaces the rounds
	log     *slog.Logger
	random  *rand.Rand // for gossip and the nemesis
	net     *network
	quorum  *quorum
	nodes   []*node // the first node of each host
	all     []*node // also those that take over wiped hosts
	byID    map[string]*node
	engine  *wasm.Engine
	store   *modulestore.Store
	module  string
	history *chaos.History
	jobs    []chaos.Job

	stepModule, writerModule string
	database                 database

	mu      sync.Mutex                      // guards the fields below
	err     error                           // unexpected errors
	updated [][2]string                     // ids of instances and of those that replace them
	runs    map[string][]chaos.ScheduledRun // by job
}

// Run runs the schedule and returns all violations. It must be called in a testing/synctest bubble.
func (s *Sim) Run(ctx context.Context) (found []chaos.Violation, err error) {
	s.log = s.Log
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	s.random = rand.New(rand.NewPCG(s.Seed, 0x51b))
	s.net, s.byID = newNetwork(s.Seed), map[string]*node{}
	s.quorum, s.runs = newQuorum(s.Seed, s.net), map[string][]chaos.ScheduledRun{}
	if s.store, s.module, err = storeGuest(filepath.Join(s.Dir, "modules")); err != nil {
		return nil, err
	}
	if s.stepModule, err = storeModule(s.store, stepGuest()); err != nil {
		return nil, err
	}
	if s.writerModule, err = storeModule(s.store, writerGuest()); err != nil {
		return nil, err
	}
	if s.engine, err = wasm.New(ctx, wasm.Config{}); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.engine.Close(context.WithoutCancel(ctx))) }()
	if s.history, err = chaos.NewHistory(filepath.Join(s.Dir, "history.jsonl")); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.history.Close()) }()
	return s.run(ctx)
}

func (s *Sim) run(ctx context.Context) (found []chaos.Violation, err error) {
	if err := s.createNodes(); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.takeDown()) }()
	for _, n := range s.nodes {
		if err := n.start(); err != nil {
			return nil, err
		}
	}
	driven, stop := context.WithCancel(ctx)
	var driver sync.WaitGroup
	driver.Go(func() { s.drive(driven) })
	if s.Once {
		driver.Go(func() { s.watchOnce(driven) })
	}
	if s.Releases {
		driver.Go(func() { s.watchSteps(driven) })
	}
	defer driver.Wait()
	defer stop()
	if err := s.formed(ctx); err != nil {
		return nil, fmt.Errorf("before the first round: %w", err)
	}
	clients := newLoad(s)
	if s.script != nil {
		s.script(clients)
		return s.settled(ctx, 0)
	}
	if err := clients.prepare(ctx); err != nil {
		return nil, err
	}
	for _, round := range chaos.Plan(s.Seed, s.Shape) {
		if err := s.round(ctx, round, clients); err != nil {
			return nil, err
		}
		if found = clients.auditClerks(ctx, round.Number); len(found) > 0 {
			return found, s.failure()
		}
		if found, err = s.settled(ctx, round.Number); err != nil || len(found) > 0 {
			return found, err
		}
	}
	return nil, s.failure()
}

// createNodes creates the nodes without starting them. If disks are wiped, each host has a spare
// node for each round.
func (s *Sim) createNodes() error {
	count := s.Shape.Nodes
	if s.Shape.Overlaps() {
		count *= 1 + s.Shape.Rounds
	}
	for i := range count {
		host := i % s.Shape.Nodes
		n := &node{
			sim: s, id: fmt.Sprintf("%08d-0000-4000-8000-000000000000", i+1), name: fmt.Sprintf("n%d", host+1),
			addr: fmt.Sprintf("10.0.0.%d:7401", host+1),
			dir:  filepath.Join(s.Dir, fmt.Sprintf("n%d", i+1)),
		}
		if err := os.Mkdir(n.dir, 0o700); err != nil {
			return err
		}
		if host < voters && s.Shape.Nodes >= voters || host == 0 {
			n.voter = &voter{id: n.id, addr: n.addr}
		}
		if n.voter != nil && i == host {
			s.quorum.voters = append(s.quorum.voters, n.voter)
		}
		s.all, s.byID[n.id] = append(s.all, n), n
	}
	s.nodes = s.all[:s.Shape.Nodes]
	return nil
}

// round injects the faults of a round under load, and waits until the cluster has formed again.
func (s *Sim) round(ctx context.Context, round chaos.Round, clients *load) error {
	s.log.InfoContext(ctx, "round", "number", round.Number, "faults", fmt.Sprint(round.Faults))
	s.history.Begin(round.Number)
	s.net.setRough(true)
	loaded, end := context.WithCancel(ctx)
	var work sync.WaitGroup
	work.Go(func() { clients.during(loaded, round.Number) })
	err := (&nemesis{sim: s}).strike(ctx, round)
	s.net.setRough(false)
	s.history.Add(chaos.Event{What: chaos.Healed})
	err = errors.Join(err, sleep(ctx, time.Second))
	end()
	work.Wait()
	if err := errors.Join(err, s.failure()); err != nil {
		return err
	}
	if err := clients.resumeAll(ctx); err != nil {
		return err
	}
	if err := s.formed(ctx); err != nil {
		return err
	}
	s.history.Add(chaos.Event{What: chaos.Formed})
	return nil
}

// settled waits until there are no violations, and checks that it stays that way.
func (s *Sim) settled(ctx context.Context, round int) ([]chaos.Violation, error) {
	formed := time.Now()
	end := formed.Add(settlesWithin)
	var since time.Time // first observation without violations
	for {
		found, err := s.judge(ctx, round, formed)
		switch {
		case err == nil && len(found) == 0 && since.IsZero():
			since = time.Now()
		case err == nil && len(found) == 0 && time.Since(since) > staysFor:
			return nil, s.failure()
		case err == nil && len(found) == 0:
		case !since.IsZero(), time.Now().After(end):
			if err != nil {
				err = fmt.Errorf("the cluster could not be observed: %w", err)
			}
			return found, errors.Join(err, s.failure())
		}
		pause := time.Second
		if !since.IsZero() {
			pause = staysFor / 4
		}
		if err := sleep(ctx, pause); err != nil {
			return nil, err
		}
	}
}

func (s *Sim) judge(ctx context.Context, round int, formed time.Time) ([]chaos.Violation, error) {
	seen, err := s.look(ctx)
	if err != nil {
		return nil, err
	}
	look := chaos.Event{Time: time.Now(), Round: round, What: chaos.Looked, Seen: seen}
	history := append(s.history.Events(), look)
	found := slices.DeleteFunc(chaos.Check(history), func(v chaos.Violation) bool {
		return v.Round != round
	})
	if s.Copies {
		found = append(found, s.checkCopies(ctx, round)...)
	}
	return slices.Concat(found, s.unfinished(round, seen), s.stillUpdating(round), s.stillReleasing(round),
		s.checkJobs(round, formed, history)), nil
}

// drive performs the steps of Raft, gossip and the scores.
func (s *Sim) drive(ctx context.Context) {
	tick := time.NewTicker(pace)
	defer tick.Stop()
	for n, scored := 0, time.Now(); ; n++ {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		s.quorum.step()
		if n%int(gossipEvery/pace) == 0 {
			s.replaceVoters()
			s.gossip()
		}
		if time.Since(scored) >= health.Tick {
			scored = scored.Add(health.Tick)
			s.score()
		}
	}
}

// gossip updates what each node knows about the others. Nodes can reach each other directly or
// through a third one.
func (s *Sim) gossip() {
	lives := s.alive()
	direct := func(a, b *node) bool {
		return lives[a] != nil && lives[b] != nil && s.net.joined(a.addr, b.addr)
	}
	reaches := func(a, b *node) bool {
		return direct(a, b) || slices.ContainsFunc(s.all, func(over *node) bool { return direct(a, over) && direct(over, b) })
	}
	for _, n := range s.all {
		l := lives[n]
		if l == nil || s.net.isFrozen(n.addr) {
			continue
		}
		var leader cluster.Leadership
		for _, other := range s.all {
			if direct(n, other) {
				if hears := lives[other].cluster.Leadership(); hears.NodeID != "" && hears.Term > leader.Term {
					hears.Self = false
					leader = hears
				}
			}
		}
		l.cluster.look(reaches, leader)
	}
}

// alive returns the running processes.
func (s *Sim) alive() map[*node]*life {
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	lives := map[*node]*life{}
	for _, l := range s.net.nodes {
		lives[l.node] = l
	}
	return lives
}

func (s *Sim) takeDown() error {
	var errs []error
	for _, n := range s.all {
		if n.life != nil {
			errs = append(errs, n.kill())
		}
	}
	s.net.close()
	return errors.Join(errs...)
}

func (s *Sim) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = errors.Join(s.err, err)
}

func (s *Sim) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

func sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
