package modules

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Inventory finds out which modules are used, and which nodes hold them.
type Inventory struct {
	cluster view.Cluster
	peers   *rpc.Peers
	ledger  *ledger.Ledger
	stored  func() map[string]string
}

// NewInventory returns an inventory. stored returns the hashes that are kept for releases, each
// with a description of one such release.
func NewInventory(v *view.View, stored func() map[string]string) *Inventory {
	return &Inventory{cluster: v.Cluster, peers: v.Peers, ledger: v.Ledger, stored: stored}
}

// Held asks all nodes for their modules, and returns them by hash.
func (iv *Inventory) Held(ctx context.Context) map[string]*pb.Module {
	return iv.askHoldings(ctx, listModules).modules
}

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
		u.needed = u.needed || keepsModules(i)
	}
}

// keepsModules reports whether nodes must keep the modules of an instance. Each deploy leaves
// stopped instances behind, and the app's releases say which of their modules are still needed.
func keepsModules(i *pb.Instance) bool {
	return i.GetSpec().GetApp() == "" || i.GetStatus() != pb.InstanceStatus_INSTANCE_STATUS_STOPPED
}

// moduleUses returns the use of each module, and of all packed files, that an instance or a
// release references.
func (iv *Inventory) moduleUses() map[string]*moduleUse {
	uses := map[string]*moduleUse{}
	for hash := range iv.stored() {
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
			} else if keepsModules(i) {
				use.needed = true // for a rollback
			}
		}
	}
	return uses
}

// whoReferences counts the instances that reference a module and for which holds returns true, and
// names a few of them.
func (iv *Inventory) whoReferences(hash string, holds func(*pb.Instance) bool) (count int, names string) {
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
func (iv *Inventory) askHoldings(ctx context.Context,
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
func (iv *Inventory) askModules(ctx context.Context,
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

func (iv *Inventory) askModuleService(ctx context.Context, m cluster.Member,
	call func(context.Context, cluster.Member, pb.ModuleServiceClient) error) error {
	if !view.Reachable(m) {
		return rpc.Errorf(rpc.CommunicationFailure, "the node is %s", m.State)
	}
	conn := iv.peers.Conn(m.NodeID, m.RPCAddr)
	ctx, cancel := context.WithTimeout(ctx, askModulesTimeout)
	defer cancel()
	return call(ctx, m, pb.NewModuleServiceClient(conn))
}
