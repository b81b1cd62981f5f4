package modules

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// EarlyRound is how soon after a change of the voters, a new module or repairs the next round
	// starts. Changes rarely come alone.
	EarlyRound = time.Second
	// askModulesAtOnce limits how many nodes are asked about modules in parallel, and
	// askModulesTimeout how long each may take.
	askModulesAtOnce  = 32
	askModulesTimeout = 3 * time.Second
	// repairAtOnce limits how many modules the leader has nodes fetch in parallel. It is low, since
	// starts have priority.
	repairAtOnce = 4
	// repairTimeout ends a fetch. It is enough for the largest module at 1 MiB a second. The next
	// attempt resumes a partial download.
	repairTimeout = 5 * time.Minute
)

// moduleRepairs is what a leader remembers between rounds.
type moduleRepairs struct {
	lost map[string]struct{} // modules that no node has; each is logged once

	mu      sync.Mutex // guards all below
	going   map[string]struct{}
	failing map[string]struct{} // repairs whose last attempt failed; each is logged once
	turns   chan struct{}       // semaphore that limits parallel repairs
	repairs sync.WaitGroup
}

// Keeper makes sure that nodes hold and compile the modules that they may need.
type Keeper struct {
	term       *leadership.Term
	nodes      *view.Directory
	cluster    view.Cluster
	peers      *rpc.Peers
	lossGrace  *atomic.Int64
	ledger     *ledger.Ledger
	metrics    *view.Metrics
	log        *slog.Logger
	interval   time.Duration // of its rounds
	inventory  *Inventory
	candidates func(ledger.Now, *pb.Instance) []placement.Candidate
	recovery   *leadership.Recovery
	// soon has a token when nodes should compile something: a module is new, or they have fetched it.
	soon chan struct{}

	mu sync.Mutex // guards the fields below
	// By module hash: the nodes that had the module in the last round. Replaced, never modified.
	holders map[string][]cluster.Member
	// By module hash: the nodes that had compiled it then. Replaced, never modified.
	ready map[string][]cluster.Member
	// How many needed modules no node had in the last round.
	lostModules int
}

// Config configures a [Keeper].
type Config struct {
	// Interval is the usual time between two rounds.
	Interval time.Duration
	// LossGrace is how long a node must be missed until it is lost, as a [time.Duration].
	LossGrace *atomic.Int64
	// Candidates describes the nodes that may be chosen for an instance, which may be nil.
	Candidates func(ledger.Now, *pb.Instance) []placement.Candidate
}

// NewKeeper returns the keeper of a term.
func NewKeeper(v *view.View, t *leadership.Term, r *leadership.Recovery, iv *Inventory, cfg Config) *Keeper {
	return &Keeper{
		term: t, nodes: v.Directory, cluster: v.Cluster, peers: v.Peers, ledger: v.Ledger, metrics: v.Metrics, log: v.Log,
		interval: cfg.Interval, lossGrace: cfg.LossGrace, candidates: cfg.Candidates, inventory: iv, recovery: r,
		soon: make(chan struct{}, 1),
	}
}

// Run makes sure that voters, and nodes with live instances, have the modules that they
// need, while this node leads. It also tells all nodes which modules are referenced, so that they
// can delete the others.
func (k *Keeper) Run() {
	if k.recovery.WaitRecovered(k.term.Ctx) != nil {
		return
	}
	care := &moduleRepairs{
		lost: map[string]struct{}{}, going: map[string]struct{}{}, failing: map[string]struct{}{},
		turns: make(chan struct{}, repairAtOnce),
	}
	defer care.repairs.Wait()
	for pause := k.interval; k.term.Ctx.Err() == nil; {
		changed := k.cluster.Changed()
		voters := k.reachableVoters()
		k.moduleRound(care, voters)
		if k.waitForRound(changed, voters, pause) {
			pause = EarlyRound / 2 // only the next rounds tell that the nodes have compiled
		}
		pause = min(2*pause, k.interval)
	}
}

// waitForRound waits for the next round, or for the end of the leadership. The round comes early if
// the voters change, or nodes should compile something. It reports whether that has happened.
func (k *Keeper) waitForRound(changed <-chan struct{}, voters []string, pause time.Duration) bool {
	again := time.After(pause)
	var settled <-chan time.Time
	for {
		select {
		case <-changed:
			changed = k.cluster.Changed()
			if settled == nil && !slices.Equal(voters, k.reachableVoters()) {
				settled = time.After(EarlyRound)
			}
		case <-k.soon:
			if settled == nil {
				settled = time.After(EarlyRound)
			}
		case <-settled:
			return true
		case <-again:
			return settled != nil
		case <-k.term.Ctx.Done():
			return false
		}
	}
}

func (k *Keeper) reachableVoters() []string {
	voters := slices.DeleteFunc(slices.Clone(k.cluster.Voters()), func(id string) bool { return !k.nodes.Orderable(id) })
	slices.Sort(voters)
	return voters
}

// moduleRound is one round. It tells all nodes which modules are referenced, learns which ones
// they hold, and makes nodes fetch the modules that they lack.
func (k *Keeper) moduleRound(care *moduleRepairs, voters []string) {
	complete := k.recovery.KnowsAll() // check this first: then the ledger already has everything it covers
	uses := k.inventory.moduleUses()
	maps.DeleteFunc(uses, func(_ string, use *moduleUse) bool { return !use.needed && use.live == 0 })
	referenced, prepare := slices.Sorted(maps.Keys(uses)), k.prepare(voters, uses)
	held := k.inventory.askHoldings(k.term.Ctx,
		func(ctx context.Context, m cluster.Member, c pb.ModuleServiceClient) (stock, error) {
			resp, err := c.KeepModules(ctx, &pb.KeepModulesRequest{
				Fence: k.term.Fence, ModuleHashes: referenced, Complete: complete, PrepareHashes: prepare[m.NodeID],
			})
			return stock{resp.GetModules(), resp.GetPreparedHashes()}, err
		})
	if k.term.Ctx.Err() != nil {
		return
	}
	k.mu.Lock()
	k.holders, k.ready = held.holders, held.ready
	k.mu.Unlock()
	k.warnOfLost(care, uses, held)
	k.mu.Lock()
	k.lostModules = len(care.lost)
	k.mu.Unlock()
	for hash, use := range uses {
		holders := held.holders[hash]
		if !use.needed || len(holders) == 0 {
			continue
		}
		wanted := maps.Clone(use.nodes)
		for _, id := range voters {
			wanted[id] = struct{}{}
		}
		for id := range wanted {
			m, ok := k.nodes.Member(id)
			holds := slices.ContainsFunc(holders, func(h cluster.Member) bool { return h.NodeID == id })
			if ok && view.Reachable(m) && !held.isSilent(id) && !holds {
				k.repair(care, m, hash, holders)
			}
		}
	}
}

// warnOfLost logs a warning, once, for each module that instances need but no node has. It logs
// nothing while a reachable node has not answered, since that node may have the module.
func (k *Keeper) warnOfLost(care *moduleRepairs, uses map[string]*moduleUse, held holdings) {
	maps.DeleteFunc(care.lost, func(hash string, _ struct{}) bool {
		return uses[hash] == nil || len(held.holders[hash]) > 0
	})
	if slices.ContainsFunc(held.silent, func(f nodeFailure) bool { return view.Reachable(f.node) }) {
		return
	}
	for hash, use := range uses {
		if _, told := care.lost[hash]; told || !use.needed || len(held.holders[hash]) > 0 {
			continue
		}
		care.lost[hash] = struct{}{}
		_, who := k.inventory.whoReferences(hash, func(i *pb.Instance) bool { return use.live == 0 || fact.Live(i.GetStatus()) })
		k.log.Warn("no reachable node has a module that instances need; push it again with wasmatrix module push",
			"module", hash, "instances", use.live, "referenced_by", who)
	}
}

// repair makes a node fetch a missing module in the background, unless that is already in progress.
func (k *Keeper) repair(care *moduleRepairs, m cluster.Member, hash string, holders []cluster.Member) {
	key := m.NodeID + "/" + hash
	care.mu.Lock()
	defer care.mu.Unlock()
	if _, already := care.going[key]; already {
		return
	}
	care.going[key] = struct{}{}
	care.repairs.Go(func() {
		var err error
		select {
		case care.turns <- struct{}{}:
			err = k.ensureModule(m, hash, holders)
			<-care.turns
		case <-k.term.Ctx.Done():
		}
		care.mu.Lock()
		_, failedBefore := care.failing[key]
		delete(care.going, key)
		delete(care.failing, key)
		if err != nil {
			care.failing[key] = struct{}{}
		} else if len(care.going) == 0 {
			wake.Up(k.soon)
		}
		care.mu.Unlock()
		if err != nil && k.term.Ctx.Err() == nil {
			k.metrics.RepairsFailed.Inc()
		}
		switch {
		case k.term.Ctx.Err() != nil:
		case err == nil:
			k.metrics.Repairs.Inc()
			k.log.Info("a node fetched a module that it was missing", "module", hash, "peer", m.Name)
		case !failedBefore:
			k.log.Warn("a node could not fetch a module that it is missing; retrying", "module", hash,
				"peer", m.Name, "err", err)
		}
	})
}

func (k *Keeper) ensureModule(m cluster.Member, hash string, holders []cluster.Member) error {
	conn := k.peers.Conn(m.NodeID, m.RPCAddr)
	sources := make([]*pb.ModuleSource, 0, len(holders))
	for _, n := range rand.Perm(len(holders)) { //nolint:gosec // only so that not all fetch from the same
		sources = append(sources, &pb.ModuleSource{NodeId: holders[n].NodeID, RpcAddr: holders[n].RPCAddr})
	}
	ctx, cancel := context.WithTimeoutCause(k.term.Ctx, repairTimeout, errors.New("the node took too long to fetch the module"))
	defer cancel()
	_, err := pb.NewModuleServiceClient(conn).EnsureModule(ctx,
		&pb.EnsureModuleRequest{Fence: k.term.Fence, ModuleHash: hash, Sources: sources})
	return err
}

// CountLost returns how many needed modules no node had in the last round.
func (k *Keeper) CountLost() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.lostModules
}

// Holders returns the ids of some nodes that held the module in the last round.
func (k *Keeper) Holders(hash string) []string {
	const most = 3
	k.mu.Lock()
	defer k.mu.Unlock()
	var ids []string
	for _, m := range k.holders[hash][:min(most, len(k.holders[hash]))] {
		ids = append(ids, m.NodeID)
	}
	return ids
}

// Sources lists the nodes that may have an instance's module or files: first the named ones,
// then the voters, then others that had them in the last round.
func (k *Keeper) Sources(spec *pb.InstanceSpec, named []string) []*pb.ModuleSource {
	var sources []*pb.ModuleSource
	holders := slices.Concat(named, k.cluster.Voters())
	for _, hash := range fact.Stored(spec) {
		holders = append(holders, k.Holders(hash)...)
	}
	var impaired []*pb.ModuleSource
	for _, id := range view.Unique(holders) {
		switch m, _ := k.nodes.Member(id); {
		case k.nodes.InReach(m) && !m.Sick():
			sources = append(sources, &pb.ModuleSource{NodeId: id, RpcAddr: m.RPCAddr})
		case view.Reachable(m):
			impaired = append(impaired, &pb.ModuleSource{NodeId: id, RpcAddr: m.RPCAddr})
		}
	}
	return append(sources, impaired...)
}
