package modules

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	hashPrefix = "sha256:"
	// leastDigits is the minimum length of an abbreviated hash, as for instance ids.
	leastDigits = 4
)

// catalogService lists and removes modules across the whole cluster.
type catalogService struct {
	pb.UnimplementedCatalogServiceServer

	leading func() (*Keeper, error)
}

// NewCatalog returns the gRPC service. leading returns the keeper of the current term, or an
// error unless this node leads.
func NewCatalog(leading func() (*Keeper, error)) pb.CatalogServiceServer {
	return &catalogService{leading: leading}
}

// ListCatalog lists the modules that a node holds or an instance references.
func (c *catalogService) ListCatalog(ctx context.Context, _ *pb.ListCatalogRequest) (*pb.ListCatalogResponse, error) {
	k, err := c.leading()
	if err != nil {
		return nil, err
	}
	ctx, cancel := k.term.WhileLeading(ctx)
	defer cancel()
	if err := k.recovery.WaitRecovered(ctx); err != nil {
		return nil, err
	}
	held := k.inventory.askHoldings(ctx, listModules)
	uses := k.inventory.moduleUses()
	resp := &pb.ListCatalogResponse{SilentNodes: held.silentNames()}
	for _, hash := range knownModules(held, uses) {
		m := &pb.CatalogModule{Module: held.modules[hash], NodeNames: view.NamesOf(held.holders[hash])}
		if m.Module == nil {
			m.Module = &pb.Module{ModuleHash: hash}
		}
		if use := uses[hash]; use != nil {
			m.Instances, m.LiveInstances = uint32(use.live+use.ended), uint32(use.live)
		}
		resp.Modules = append(resp.Modules, m)
	}
	return resp, nil
}

func listModules(ctx context.Context, _ cluster.Member, c pb.ModuleServiceClient) (stock, error) {
	resp, err := c.ListModules(ctx, &pb.ListModulesRequest{})
	return stock{modules: resp.GetModules()}, err
}

// knownModules returns the sorted hashes of all modules that are held or referenced.
func knownModules(held holdings, uses map[string]*moduleUse) []string {
	known := slices.AppendSeq(slices.Collect(maps.Keys(held.modules)), maps.Keys(uses))
	slices.Sort(known)
	return slices.Compact(known)
}

// RemoveModule deletes a module from all nodes. If an instance of it starts at the same time, its
// agent either keeps its copy, from which the voters fetch theirs again, or finds no module.
func (c *catalogService) RemoveModule(ctx context.Context, req *pb.RemoveModuleRequest) (*pb.RemoveModuleResponse, error) {
	k, err := c.leading()
	if err != nil {
		return nil, err
	}
	ctx, cancel := k.term.WhileLeading(ctx)
	defer cancel()
	if err := k.recovery.WaitRecovered(ctx); err != nil {
		return nil, err
	}
	held := k.inventory.askHoldings(ctx, listModules)
	uses := k.inventory.moduleUses()
	hash, err := resolveModule(req.GetRef(), knownModules(held, uses), held.silentNames())
	if err != nil {
		return nil, err
	}
	if uses[hash] != nil {
		return nil, k.inventory.referenced(hash)
	}
	return k.dropEverywhere(ctx, hash), nil
}

// dropEverywhere makes every node delete a module.
func (k *Keeper) dropEverywhere(ctx context.Context, hash string) *pb.RemoveModuleResponse {
	var mu sync.Mutex // guards resp
	resp := &pb.RemoveModuleResponse{ModuleHash: hash}
	failed := k.inventory.askModules(ctx, func(ctx context.Context, m cluster.Member, c pb.ModuleServiceClient) error {
		dropped, err := c.DropModule(ctx, &pb.DropModuleRequest{Fence: k.term.Fence, ModuleHash: hash})
		if err == nil && dropped.GetDropped() {
			mu.Lock()
			defer mu.Unlock()
			resp.NodeNames = append(resp.NodeNames, m.Name)
		}
		return err
	})
	slices.Sort(resp.NodeNames)
	for _, f := range failed {
		e := rpc.FromError(f.err)
		resp.Failures = append(resp.Failures,
			&pb.RemoveFailure{NodeName: f.node.Name, ErrorCode: string(e.Code), Message: e.Message})
	}
	k.log.InfoContext(ctx, "removed a module on request", "module", hash, "peers", resp.NodeNames, "failed", len(failed))
	return resp
}

// referenced returns the error for a module that instances reference. It names all of them, so that
// nobody stops one instance only to learn about the next.
func (iv *Inventory) referenced(hash string) error {
	runs := func(i *pb.Instance) bool { return slices.Contains(fact.Stored(i.GetSpec()), hash) }
	live := func(i *pb.Instance) bool { return fact.Live(i.GetStatus()) }
	var reasons []string
	if release := iv.stored()[hash]; release != "" {
		reasons = append(reasons, "it is kept for "+release)
	}
	for _, kind := range []struct {
		holds  func(*pb.Instance) bool
		reason string
	}{
		{func(i *pb.Instance) bool { return runs(i) && live(i) }, "it is used by %d live instances: %s; stop them first"},
		{
			func(i *pb.Instance) bool { return !runs(i) && live(i) },
			"it is kept for a rollback of %d instances: %s; stop them or update them again",
		},
		{func(i *pb.Instance) bool { return !live(i) }, "it is recorded with %d ended instances: %s"},
	} {
		if count, names := iv.whoReferences(hash, kind.holds); count > 0 {
			reasons = append(reasons, fmt.Sprintf(kind.reason, count, names))
		}
	}
	return rpc.Errorf(rpc.InvalidRequest, "module %s can't be removed: %s. The records of ended instances expire after an hour, "+
		"and the cluster deletes the module an hour later", hash, strings.Join(reasons, "; ")).With("module_hash", hash)
}

// resolveModule returns the known hash that ref stands for: a whole hash or its first digits.
func resolveModule(ref string, known, silent []string) (string, error) {
	digits := strings.TrimPrefix(ref, hashPrefix)
	if strings.Trim(digits, "0123456789abcdef") != "" || len(digits) > 64 {
		return "", rpc.Errorf(rpc.InvalidRequest,
			"%q is not a module hash: want sha256: and 64 lower-case hex digits, or at least the first 4 digits", ref)
	}
	var found []string
	if len(digits) >= leastDigits { // with fewer digits, a typo could remove the wrong module
		for _, hash := range known {
			if strings.HasPrefix(hash, hashPrefix+digits) {
				found = append(found, hash)
			}
		}
	}
	switch len(found) {
	case 0:
		e := rpc.Errorf(rpc.ModuleNotFound, "no module has the hash %s; list modules with wasmatrix module ls", cmp.Or(ref, `""`))
		if len(silent) > 0 {
			e = rpc.Errorf(rpc.ModuleNotFound,
				"none of the nodes that answered has a module with the hash %s, but %s did not answer; "+
					"list modules with wasmatrix module ls",
				cmp.Or(ref, `""`), strings.Join(silent, ", "))
		}
		return "", e
	case 1:
		return found[0], nil
	}
	return "", rpc.Errorf(rpc.InvalidRequest, "%q matches %d modules (%s …); give more digits", ref, len(found),
		strings.Join(found[:2], ", "))
}
