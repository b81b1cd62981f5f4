package agent

import (
	"context"
	"errors"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/internal/stall"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/tracing"
)

// prepare gets the instance's files, compiled module and secrets.
func (s *supervisor) prepare() error {
	if refused := s.order.refused.Load(); refused != nil {
		return refused
	}
	load := func(ctx context.Context) (module *wasm.Module, err error) {
		if err := s.agent.modules.openFiles(ctx, s.instance); err != nil || !fact.TraitsOf(s.rec.Load().GetSpec()).Guests {
			return nil, err
		}
		return s.agent.modules.load(share.WithApp(ctx, s.owner()), s.order)
	}
	var module *wasm.Module
	patience := s.agent.cfg.StartTimeout
	err := stall.Do(tracing.Follow(s.ctx, s.starting), patience, func(ctx context.Context) (err error) {
		stall.Follow(ctx, func() uint64 { return s.agent.fetching(s.instance).GetFetchedBytes() })
		module, err = load(ctx)
		if damaged, _ := errors.AsType[*modulestore.DamagedError](err); damaged != nil {
			s.agent.metrics.damagedModules.Inc()
			module, err = load(ctx) // the store has removed it, so it is fetched again
		}
		s.order.refuse(err)
		return err
	})
	if errors.Is(err, stall.Error{Patience: patience}) {
		return errSlowStart
	} else if err != nil {
		return causeOr(s.ctx, err)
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

// preparation returns what the agent is doing before the instance can run, or nil if the instance
// is ready.
func (a *Agent) preparation(id string) *pb.Preparation {
	i := a.find(id)
	switch {
	case i == nil || i.resumes:
		return nil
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
