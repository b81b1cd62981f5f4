package agent

import (
	"context"
	"errors"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/internal/stall"
	"github.com/wasmatrix/wasmatrix/logging/tracing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

// prepare gets the instance's files, compiled module and secrets.
func (s *supervisor) prepare() error {
	module, err := s.agent.load(s.instance)
	if err != nil {
		return err
	}
	if err := s.awaitSecrets(); err != nil {
		if module != nil {
			module.Release()
		}
		return err
	}
	s.module = module
	return nil
}

// load opens the files of an instance, and returns its compiled module, or nil if no guest runs.
func (a *Agent) load(i *instance) (*wasm.Module, error) {
	if refused := i.order.refused.Load(); refused != nil {
		return nil, refused
	}
	load := func(ctx context.Context) (module *wasm.Module, err error) {
		if err := a.modules.openFiles(ctx, i); err != nil || !fact.TraitsOf(i.rec.Load().GetSpec()).Guests {
			return nil, err
		}
		return a.modules.load(share.WithApp(ctx, i.owner()), i.order)
	}
	var module *wasm.Module
	patience := a.cfg.StartTimeout
	err := stall.Do(tracing.Follow(i.ctx, i.starting), patience, func(ctx context.Context) (err error) {
		stall.Follow(ctx, func() uint64 { return a.fetching(i).GetFetchedBytes() })
		module, err = load(ctx)
		if damaged, _ := errors.AsType[*modulestore.DamagedError](err); damaged != nil {
			a.metrics.damagedModules.Inc()
			module, err = load(ctx) // the store has removed it, so it is fetched again
		}
		i.order.refuse(err)
		return err
	})
	if errors.Is(err, stall.Error{Patience: patience}) {
		return nil, errSlowStart
	} else if err != nil {
		return nil, causeOr(i.ctx, err)
	}
	return module, nil
}

// preparation returns what the agent is doing before the instance can run, or nil if the instance
// is ready.
func (a *Agent) preparation(id string) *pb.Preparation {
	if i := a.find(id); i != nil && !i.resumes {
		return a.preparationOf(i)
	}
	return nil
}

func (a *Agent) preparationOf(i *instance) *pb.Preparation {
	switch {
	case i.checking.Load():
		return &pb.Preparation{Phase: pb.Preparation_PHASE_CHECKING}
	case i.prepared.Load():
		return nil
	case i.order.compiling.Load():
		return &pb.Preparation{
			Phase: pb.Preparation_PHASE_COMPILING, CompiledPercent: uint32(a.engine.Compiled(string(i.order.hash))),
		}
	}
	return a.fetching(i)
}

// fetching returns how far the fetches for an instance are.
func (a *Agent) fetching(i *instance) *pb.Preparation {
	var got, size int64
	for _, hash := range fact.Stored(i.rec.Load().GetSpec()) {
		part, whole := a.modules.fetcher.progress(modulestore.Hash(hash))
		got, size = got+part, size+whole
	}
	return &pb.Preparation{Phase: pb.Preparation_PHASE_FETCHING, FetchedBytes: uint64(got), TotalBytes: uint64(size)}
}

// refuse remembers that the module can't run with the order's spec, if err says so.
func (o *order) refuse(err error) {
	if invalid := asInvalidModule(err); invalid != nil {
		o.refused.CompareAndSwap(nil, rpc.Errorf(rpc.InvalidRequest, "%w", err))
	}
}

func asInvalidModule(err error) *wasm.InvalidModuleError {
	invalid, _ := errors.AsType[*wasm.InvalidModuleError](err)
	return invalid
}
