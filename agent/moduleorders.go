package agent

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// KeepModules implements the RPC of that name. Unused modules are deleted only here, so only when a
// leader has just said which modules are referenced.
func (s *moduleService) KeepModules(ctx context.Context, req *pb.KeepModulesRequest) (*pb.KeepModulesResponse, error) {
	a := s.agent
	if err := a.obey(ctx, req.GetFence(), nil); err != nil {
		return nil, err
	}
	now := time.Now()
	a.keeper.hear(parseHashes(req.GetModuleHashes()), req.GetComplete(), now)
	a.deleteIdleModules(now)
	held, err := a.heldModules()
	if err != nil {
		return nil, err
	}
	ready := a.preparer.want(parseHashes(req.GetPrepareHashes()))
	return &pb.KeepModulesResponse{Modules: held, PreparedHashes: ready}, nil
}

// parseHashes skips invalid hashes: no node has a module with such a hash.
func parseHashes(texts []string) []modulestore.Hash {
	hashes := make([]modulestore.Hash, 0, len(texts))
	for _, s := range texts {
		if hash, err := parseHash(s); err == nil {
			hashes = append(hashes, hash)
		}
	}
	return hashes
}

// EnsureModule implements the RPC of that name.
func (s *moduleService) EnsureModule(ctx context.Context, req *pb.EnsureModuleRequest) (*pb.EnsureModuleResponse, error) {
	a := s.agent
	hash, err := parseHash(req.GetModuleHash())
	if err != nil {
		return nil, err
	}
	if err := a.obey(ctx, req.GetFence(), nil); err != nil {
		return nil, err
	}
	done, err := a.beginWork()
	if err != nil {
		return nil, err
	}
	defer done()
	defer a.keeper.use(hash)()
	if err := a.fetcher.fetch(ctx, hash, req.GetSources()); err != nil {
		return nil, a.diskError(err)
	}
	if req.GetLoad() {
		if err := a.preparer.load(ctx, hash); err != nil {
			return nil, err
		}
	}
	return &pb.EnsureModuleResponse{}, nil
}

// DropModule implements the RPC of that name.
func (s *moduleService) DropModule(ctx context.Context, req *pb.DropModuleRequest) (*pb.DropModuleResponse, error) {
	a := s.agent
	hash, err := parseHash(req.GetModuleHash())
	if err != nil {
		return nil, err
	}
	if err := a.obey(ctx, req.GetFence(), nil); err != nil {
		return nil, err
	}
	if _, held := a.store.Has(hash); !held {
		return &pb.DropModuleResponse{}, nil
	}
	if _, referenced := a.referencedHere()[hash]; referenced {
		return nil, a.inUse(hash)
	}
	deleted, err := a.keeper.deleteUnused(hash)
	if err != nil {
		return nil, err
	}
	if !deleted {
		return nil, a.inUse(hash)
	}
	a.log.InfoContext(ctx, "deleted a module by request", "module", string(hash))
	return &pb.DropModuleResponse{Dropped: true}, nil
}

func (a *Agent) inUse(hash modulestore.Hash) error {
	return rpc.Errorf(rpc.InvalidRequest, "module %s is in use on node %s", hash.Short(), a.cfg.NodeName)
}

// beginWork makes Run wait for a call until done is called. It returns an error if the agent is
// shutting down.
func (a *Agent) beginWork() (done func(), err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closing {
		return nil, rpc.Errorf(rpc.CommunicationFailure, "node %s is shutting down", a.cfg.NodeName)
	}
	a.work.Add(1)
	return a.work.Done, nil
}

// deleteIdleModules deletes modules that have been unreferenced for long enough.
func (a *Agent) deleteIdleModules(now time.Time) {
	held, err := a.store.List()
	if err != nil {
		a.log.Warn("could not list modules", "err", err)
		return
	}
	idle := a.keeper.idle(held, now)
	if len(idle) == 0 {
		return
	}
	here := a.referencedHere()
	for _, hash := range idle {
		if _, referenced := here[hash]; referenced { // the leader doesn't know the instance yet
			continue
		}
		deleted, err := a.keeper.deleteIdle(hash, now)
		switch {
		case err != nil:
			a.log.Warn("could not delete an unused module", "module", string(hash), "err", err)
		case deleted:
			a.log.Info("deleted an unused module", "module", string(hash), "duration", a.cfg.KeepModules)
		}
	}
}

// referencedHere returns the modules and files in this node's records, including those of ended
// instances.
func (a *Agent) referencedHere() map[modulestore.Hash]struct{} {
	_, records := a.facts.snapshot()
	hashes := map[modulestore.Hash]struct{}{}
	for _, rec := range records {
		for _, hash := range fact.Referenced(rec.GetSpec()) {
			hashes[modulestore.Hash(hash)] = struct{}{}
		}
	}
	return hashes
}

func (a *Agent) heldModules() ([]*pb.Module, error) {
	held, err := a.store.List()
	if err != nil {
		return nil, err
	}
	modules := make([]*pb.Module, 0, len(held))
	for _, m := range held {
		modules = append(modules, &pb.Module{
			ModuleHash: string(m.Hash), SizeBytes: uint64(m.Size), StoredAt: timestamppb.New(m.StoredAt),
		})
	}
	return modules, nil
}
