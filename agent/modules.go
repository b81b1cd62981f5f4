package agent

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/logging/tracing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

// maxPushes is the number of modules that one sender may push at the same time. Each may take
// 256 MiB of disk, and a slow sender keeps its place for long.
const maxPushes = 8

// modules looks after the modules and packed files on this node: it receives, fetches, compiles and
// deletes them.
type modules struct {
	self    identity
	log     *slog.Logger
	engine  *wasm.Engine
	peers   *rpc.Peers
	copying sync.Map // the hash of each *copies in flight
	voters  VoterFinder
	metrics *metrics
	facts   *facts // say which modules this node's instances need

	life context.Context // ends with the agent
	work *sync.WaitGroup // the agent waits for it

	store        *modulestore.Store
	fetcher      *fetcher
	keeper       *keeper
	preparer     *preparer
	images       *images
	descriptions descriptions
	pushes       *share.Pool // the modules being received, by sender
}

func newModules(a *Agent, store *modulestore.Store) *modules {
	ms := &modules{
		self: a.self, log: a.log, engine: a.engine, peers: a.peers, voters: a.voters, metrics: a.metrics,
		facts: a.facts, life: a.life, work: &a.work,
		store:  store,
		keeper: newKeeper(store, a.cfg.KeepModules),
		images: &images{store: store, open: map[modulestore.Hash]*image{}},
		pushes: share.NewPool(share.WithSpare(maxPushes)),
	}
	ms.fetcher, ms.preparer = newFetcher(ms), newPreparer(ms)
	ms.keeper.onDelete = a.metrics.deletedModules.Inc
	return ms
}

// load fetches the order's module unless it is stored here, and compiles it unless it is compiled
// already.
func (ms *modules) load(ctx context.Context, o *order) (*wasm.Module, error) {
	began := time.Now()
	if err := ms.fetcher.fetch(ctx, o.hash, o.sources); err != nil {
		return nil, err
	}
	o.compiling.Store(true)
	fetched := time.Now()
	ctx, span := tracing.Start(ctx, "compile")
	hash := o.hash // the engine keeps the function, which must not keep the order and its secrets
	module, err := ms.engine.Compile(ctx, string(hash), func(context.Context) ([]byte, error) { return ms.store.Read(hash) })
	rpc.EndSpan(span, err)
	if err != nil {
		return nil, err
	}
	ms.metrics.fetch.Observe(fetched.Sub(began).Seconds())
	ms.metrics.compile.Observe(time.Since(fetched).Seconds())
	return module, nil
}

// deleteIdleModules deletes modules that have been unreferenced for long enough.
func (ms *modules) deleteIdleModules(now time.Time) {
	held, err := ms.store.List()
	if err != nil {
		ms.log.Warn("could not list modules", "err", err)
		return
	}
	idle := ms.keeper.idle(held, now)
	if len(idle) == 0 {
		return
	}
	here := ms.referencedHere()
	for _, hash := range idle {
		if _, referenced := here[hash]; referenced { // the leader doesn't know the instance yet
			continue
		}
		deleted, err := ms.keeper.deleteIdle(hash, now)
		switch {
		case err != nil:
			ms.log.Warn("could not delete an unused module", "module", string(hash), "err", err)
		case deleted:
			ms.log.Info("deleted an unused module", "module", string(hash))
		}
	}
}

// referencedHere returns the modules and files in this node's records, including those of ended
// instances. Releases keep those of apps.
func (ms *modules) referencedHere() map[modulestore.Hash]struct{} {
	_, records := ms.facts.snapshot()
	hashes := map[modulestore.Hash]struct{}{}
	for _, rec := range records {
		if rec.GetSpec().GetApp() != "" && rec.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_STOPPED {
			continue
		}
		for _, hash := range fact.Referenced(rec.GetSpec()) {
			hashes[modulestore.Hash(hash)] = struct{}{}
		}
	}
	return hashes
}

func (ms *modules) heldModules() ([]*pb.Module, error) {
	held, err := ms.store.List()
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

func (ms *modules) inUse(hash modulestore.Hash) error {
	return rpc.Errorf(rpc.InvalidRequest, "module %s is in use on node %s", hash.Short(), ms.self.name)
}
