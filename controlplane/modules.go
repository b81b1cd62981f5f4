package controlplane

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// earlyRound is how soon after a change of the voters, or after repairs, the next round starts.
	// Changes rarely come alone.
	earlyRound = time.Second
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

// moduleUse describes which instances use a module.
type moduleUse struct {
	live, ended int
	// whether nodes must keep it; false while all its instances are starting, since their agents fetch
	// it
	needed bool
	nodes  map[string]struct{} // ids of the nodes that should have it for live instances
}

func (u *moduleUse) add(i *pb.Instance) {
	switch {
	case i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_STARTING:
		u.live++
	case fact.Live(i.GetStatus()):
		u.live++
		u.needed = true
		u.nodes[i.GetNodeId()] = struct{}{}
	default:
		u.ended++
		u.needed = true
	}
}

// inventory finds out which modules are used, and which nodes hold them.
type inventory struct {
	*base

	apps *appIndex
}

// moduleUses returns the use of each module, and of all packed files, that an instance or a
// release references.
func (iv *inventory) moduleUses() map[string]*moduleUse {
	uses := map[string]*moduleUse{}
	for hash := range iv.apps.stored() {
		uses[hash] = &moduleUse{needed: true, nodes: map[string]struct{}{}}
	}
	for _, i := range iv.ledger.All() {
		for _, hash := range fact.Referenced(i.GetSpec()) {
			if hash == "" {
				continue
			}
			use := uses[hash]
			if use == nil {
				use = &moduleUse{nodes: map[string]struct{}{}}
				uses[hash] = use
			}
			if slices.Contains(fact.Stored(i.GetSpec()), hash) {
				use.add(i)
			} else {
				use.needed = true // for a rollback
			}
		}
	}
	return uses
}

// whoReferences counts the instances that reference a module and for which holds returns true, and
// names a few of them.
func (iv *inventory) whoReferences(hash string, holds func(*pb.Instance) bool) (count int, names string) {
	const most = 3
	found, _ := fact.Select(iv.ledger.List("", ""), &pb.ListInstancesRequest{All: true})
	found = slices.DeleteFunc(found, func(i *pb.Instance) bool {
		return !slices.Contains(fact.Referenced(i.GetSpec()), hash) || !holds(i)
	})
	var words []string
	for _, i := range found[:min(most, len(found))] {
		words = append(words, fmt.Sprintf("%s (%s)", i.GetSpec().GetName(), i.GetInstanceId()))
	}
	if rest := len(found) - len(words); rest > 0 {
		words = append(words, fmt.Sprintf("%d more", rest))
	}
	return len(found), strings.Join(words, ", ")
}

// knowsAll reports whether every reachable node has sent this leader its instances. Records of dead
// nodes are in the ledger. If a dead node returns with other instances, it also has their modules.
func (r *recovery) knowsAll() bool {
	for _, m := range r.cluster.Members() {
		if reachable(m) && !r.hasAnswered(m.NodeID) {
			return false
		}
	}
	return !r.recovering()
}

// holdings describes which nodes hold which modules.
type holdings struct {
	modules map[string]*pb.Module       // by hash, the oldest copy of each
	holders map[string][]cluster.Member // by hash
	ready   map[string][]cluster.Member // by hash; nodes that have compiled the module
	silent  []nodeFailure               // nodes that did not answer, and why
}

// nodeFailure is a failed call to one node.
type nodeFailure struct {
	node cluster.Member
	err  error
}

func (h *holdings) isSilent(nodeID string) bool {
	return slices.ContainsFunc(h.silent, func(f nodeFailure) bool { return f.node.NodeID == nodeID })
}

func (h *holdings) silentNames() []string {
	names := make([]string, 0, len(h.silent))
	for _, f := range h.silent {
		names = append(names, f.node.Name)
	}
	return names
}

// stock is what a node says about its modules.
type stock struct {
	modules []*pb.Module
	ready   []string
}

// askHoldings asks all nodes which modules they hold.
func (iv *inventory) askHoldings(ctx context.Context,
	ask func(context.Context, cluster.Member, pb.ModuleServiceClient) (stock, error)) holdings {
	var mu sync.Mutex // guards h
	h := holdings{
		modules: map[string]*pb.Module{}, holders: map[string][]cluster.Member{}, ready: map[string][]cluster.Member{},
	}
	h.silent = iv.askModules(ctx, func(ctx context.Context, m cluster.Member, c pb.ModuleServiceClient) error {
		stock, err := ask(ctx, m, c)
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		for _, hash := range stock.ready {
			h.ready[hash] = append(h.ready[hash], m)
		}
		for _, module := range stock.modules {
			hash := module.GetModuleHash()
			h.holders[hash] = append(h.holders[hash], m)
			if known := h.modules[hash]; known == nil || module.GetStoredAt().AsTime().Before(known.GetStoredAt().AsTime()) {
				h.modules[hash] = module
			}
		}
		return nil
	})
	return h
}

// askModules calls the module service of each node that has not left, several in parallel. It
// returns the nodes that failed, including dead ones, sorted by name.
func (iv *inventory) askModules(ctx context.Context,
	call func(context.Context, cluster.Member, pb.ModuleServiceClient) error) []nodeFailure {
	var (
		mu     sync.Mutex // guards failed
		failed []nodeFailure
		g      errgroup.Group
	)
	g.SetLimit(askModulesAtOnce)
	for _, m := range iv.cluster.Members() {
		if m.State == "left" {
			continue
		}
		g.Go(func() error {
			if err := iv.askModuleService(ctx, m, call); err != nil {
				mu.Lock()
				defer mu.Unlock()
				failed = append(failed, nodeFailure{m, err})
			}
			return nil
		})
	}
	_ = g.Wait() // errors are in failed
	slices.SortFunc(failed, func(a, b nodeFailure) int { return strings.Compare(a.node.Name, b.node.Name) })
	return failed
}

func (iv *inventory) askModuleService(ctx context.Context, m cluster.Member,
	call func(context.Context, cluster.Member, pb.ModuleServiceClient) error) error {
	if !reachable(m) {
		return rpc.Errorf(rpc.CommunicationFailure, "the node is %s", m.State)
	}
	conn, err := iv.peers.Conn(m.NodeID, m.RPCAddr)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, askModulesTimeout)
	defer cancel()
	return call(ctx, m, pb.NewModuleServiceClient(conn))
}

// moduleRepairs is what a leader remembers between rounds.
type moduleRepairs struct {
	lost map[string]struct{} // modules that no node has; each is logged once
	// fetched has a token when the last repair has succeeded. The next round makes the nodes compile.
	fetched chan struct{}

	mu      sync.Mutex // guards all below
	going   map[string]struct{}
	failing map[string]struct{} // repairs whose last attempt failed; each is logged once
	turns   chan struct{}       // semaphore that limits parallel repairs
	repairs sync.WaitGroup
}

// moduleKeeper makes sure that nodes hold and compile the modules that they may need.
type moduleKeeper struct {
	*term

	inventory *inventory
	placer    *placer
	recovery  *recovery

	mu sync.Mutex // guards the fields below
	// By module hash: the nodes that had the module in the last round. Replaced, never modified.
	holders map[string][]cluster.Member
	// By module hash: the nodes that had compiled it then. Replaced, never modified.
	ready map[string][]cluster.Member
	// How many needed modules no node had in the last round.
	lostModules int
}

// maintainModules makes sure that voters, and nodes with live instances, have the modules that they
// need, while this node leads. It also tells all nodes which modules are referenced, so that they
// can delete the others.
func (k *moduleKeeper) maintainModules() {
	if k.recovery.waitRecovered(k.ctx) != nil {
		return
	}
	care := &moduleRepairs{
		lost: map[string]struct{}{}, going: map[string]struct{}{}, failing: map[string]struct{}{},
		turns: make(chan struct{}, repairAtOnce), fetched: make(chan struct{}, 1),
	}
	defer care.repairs.Wait()
	for {
		changed := k.cluster.Changed()
		voters := k.reachableVoters()
		k.moduleRound(care, voters)
		if !k.waitForRound(changed, care.fetched, voters) {
			return
		}
	}
}

// waitForRound waits for the next round, which comes early if the voters change or nodes have
// fetched modules. It returns false when the leadership ends.
func (k *moduleKeeper) waitForRound(changed, fetched <-chan struct{}, voters []string) bool {
	again := time.NewTimer(k.cfg.ModuleRound)
	defer again.Stop()
	var settled <-chan time.Time
	for {
		select {
		case <-changed:
			changed = k.cluster.Changed()
			if settled == nil && !slices.Equal(voters, k.reachableVoters()) {
				settled = time.After(earlyRound)
			}
		case <-fetched:
			if settled == nil {
				settled = time.After(earlyRound)
			}
		case <-settled:
			return true
		case <-again.C:
			return true
		case <-k.ctx.Done():
			return false
		}
	}
}

func (k *moduleKeeper) reachableVoters() []string {
	voters := slices.DeleteFunc(slices.Clone(k.cluster.Voters()), func(id string) bool { return !k.orderable(id) })
	slices.Sort(voters)
	return voters
}

// moduleRound is one round. It tells all nodes which modules are referenced, learns which ones
// they hold, and makes nodes fetch the modules that they lack.
func (k *moduleKeeper) moduleRound(care *moduleRepairs, voters []string) {
	complete := k.recovery.knowsAll() // check this first: then the ledger already has everything it covers
	uses := k.inventory.moduleUses()
	referenced, prepare := slices.Sorted(maps.Keys(uses)), k.prepare(voters, uses)
	held := k.inventory.askHoldings(k.ctx, func(ctx context.Context, m cluster.Member, c pb.ModuleServiceClient) (stock, error) {
		resp, err := c.KeepModules(ctx, &pb.KeepModulesRequest{
			Fence: k.fence, ModuleHashes: referenced, Complete: complete, PrepareHashes: prepare[m.NodeID],
		})
		return stock{resp.GetModules(), resp.GetPreparedHashes()}, err
	})
	if k.ctx.Err() != nil {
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
			m, ok := k.member(id)
			holds := slices.ContainsFunc(holders, func(h cluster.Member) bool { return h.NodeID == id })
			if ok && reachable(m) && !held.isSilent(id) && !holds {
				k.repair(care, m, hash, holders)
			}
		}
	}
}

// warnOfLost logs a warning, once, for each module that instances need but no node has. It logs
// nothing while a reachable node has not answered, since that node may have the module.
func (k *moduleKeeper) warnOfLost(care *moduleRepairs, uses map[string]*moduleUse, held holdings) {
	maps.DeleteFunc(care.lost, func(hash string, _ struct{}) bool {
		return uses[hash] == nil || len(held.holders[hash]) > 0
	})
	if slices.ContainsFunc(held.silent, func(f nodeFailure) bool { return reachable(f.node) }) {
		return
	}
	for hash, use := range uses {
		if _, told := care.lost[hash]; told || !use.needed || len(held.holders[hash]) > 0 {
			continue
		}
		care.lost[hash] = struct{}{}
		_, who := k.inventory.whoReferences(hash, func(i *pb.Instance) bool { return use.live == 0 || fact.Live(i.GetStatus()) })
		k.cfg.Log.Warn("no reachable node has a module that instances need; push it again with wasmatrix module push",
			"module", hash, "instances", use.live, "referenced_by", who)
	}
}

// repair makes a node fetch a missing module in the background, unless that is already in progress.
func (k *moduleKeeper) repair(care *moduleRepairs, m cluster.Member, hash string, holders []cluster.Member) {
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
		case <-k.ctx.Done():
		}
		care.mu.Lock()
		_, failedBefore := care.failing[key]
		delete(care.going, key)
		delete(care.failing, key)
		if err != nil {
			care.failing[key] = struct{}{}
		} else if len(care.going) == 0 && len(care.fetched) == 0 {
			care.fetched <- struct{}{}
		}
		care.mu.Unlock()
		if err != nil && k.ctx.Err() == nil {
			k.metrics.repairsFailed.Inc()
		}
		switch {
		case k.ctx.Err() != nil:
		case err == nil:
			k.metrics.repairs.Inc()
			k.cfg.Log.Info("a node fetched a module that it was missing", "module", hash, "peer", m.Name)
		case !failedBefore:
			k.cfg.Log.Warn("a node could not fetch a module that it is missing; retrying", "module", hash,
				"peer", m.Name, "err", err)
		}
	})
}

func (k *moduleKeeper) ensureModule(m cluster.Member, hash string, holders []cluster.Member) error {
	conn, err := k.peers.Conn(m.NodeID, m.RPCAddr)
	if err != nil {
		return err
	}
	sources := make([]*pb.ModuleSource, 0, len(holders))
	for _, n := range rand.Perm(len(holders)) { //nolint:gosec // only so that not all fetch from the same
		sources = append(sources, &pb.ModuleSource{NodeId: holders[n].NodeID, RpcAddr: holders[n].RPCAddr})
	}
	ctx, cancel := context.WithTimeoutCause(k.ctx, repairTimeout, errors.New("the node took too long to fetch the module"))
	defer cancel()
	_, err = pb.NewModuleServiceClient(conn).EnsureModule(ctx,
		&pb.EnsureModuleRequest{Fence: k.fence, ModuleHash: hash, Sources: sources})
	return err
}

// countLost returns how many needed modules no node had in the last round.
func (k *moduleKeeper) countLost() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.lostModules
}
