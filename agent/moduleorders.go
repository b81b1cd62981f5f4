package agent

import (
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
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
	a.modules.keeper.hear(parseHashes(req.GetModuleHashes()), req.GetComplete(), now)
	a.engine.Keep(req.GetPrepareHashes(), req.GetComplete())
	a.modules.deleteIdleModules(now)
	held, err := a.modules.heldModules()
	if err != nil {
		return nil, err
	}
	ready := a.modules.preparer.want(parseHashes(req.GetPrepareHashes()))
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
	defer a.modules.keeper.use(hash)()
	if err := a.modules.fetcher.fetch(ctx, hash, req.GetSources()); err != nil {
		return nil, a.self.diskError(err)
	}
	if req.GetLoad() || req.GetCompile() {
		if err := a.modules.preparer.load(ctx, hash, req.GetCompile()); err != nil {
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
	if _, held := a.modules.store.Has(hash); !held {
		return &pb.DropModuleResponse{}, nil
	}
	if _, referenced := a.modules.referencedHere()[hash]; referenced {
		return nil, a.modules.inUse(hash)
	}
	deleted, err := a.modules.keeper.deleteUnused(hash)
	if err != nil {
		return nil, err
	}
	if !deleted {
		return nil, a.modules.inUse(hash)
	}
	a.log.InfoContext(ctx, "deleted a module by request", "module", string(hash))
	return &pb.DropModuleResponse{Dropped: true}, nil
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
