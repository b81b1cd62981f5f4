package agent

import (
	"context"
	"errors"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/tracing"
)

// prepare returns the instance's compiled module.
//
// The module is nil for an instance with static files.
func (a *Agent) prepare(i *instance) (*wasm.Module, error) {
	ctx, cancel := context.WithTimeoutCause(tracing.Follow(i.ctx, i.starting), a.cfg.StartTimeout, errSlowStart)
	defer cancel()
	if refused := i.order.refused.Load(); refused != nil {
		return nil, refused
	}
	load := func() (module *wasm.Module, err error) {
		if err := a.openFiles(ctx, i); err != nil || fact.TraitsOf(i.rec.Load().GetSpec()).Files {
			return nil, err
		}
		return a.load(ctx, i.order)
	}
	module, err := load()
	if damaged, _ := errors.AsType[*modulestore.DamagedError](err); damaged != nil {
		a.metrics.damagedModules.Inc()
		module, err = load() // the store has removed it, so it is fetched again
	}
	if err != nil {
		i.order.refuse(err)
		return nil, causeOr(ctx, err)
	}
	if err := a.awaitSecrets(i); err != nil {
		module.Release()
		return nil, err
	}
	return module, nil
}

// load fetches the order's module unless it is stored here, and compiles it unless it is compiled
// already.
func (a *Agent) load(ctx context.Context, o *order) (*wasm.Module, error) {
	began := time.Now()
	if err := a.fetcher.fetch(ctx, o.hash, o.sources); err != nil {
		return nil, err
	}
	o.compiling.Store(true)
	fetched := time.Now()
	ctx, span := tracing.Start(ctx, "compile")
	module, err := a.engine.Compile(ctx, string(o.hash), func(context.Context) ([]byte, error) {
		return a.store.Read(o.hash)
	})
	rpc.EndSpan(span, err)
	if err != nil {
		return nil, err
	}
	a.metrics.fetch.Observe(fetched.Sub(began).Seconds())
	a.metrics.compile.Observe(time.Since(fetched).Seconds())
	return module, nil
}

// preparation returns what the agent is doing before the instance can run, or nil if the instance
// is ready.
func (a *Agent) preparation(id string) *pb.Preparation {
	a.mu.Lock()
	i := a.live[id]
	a.mu.Unlock()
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
	var got, size int64
	for _, hash := range fact.Stored(i.rec.Load().GetSpec()) {
		part, whole := a.fetcher.progress(modulestore.Hash(hash))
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
