package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/stall"
	"github.com/wasmatrix/wasmatrix/logging/tracing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/modulewire"
)

const (
	// fetchRounds is how often all sources are tried without receiving a byte.
	fetchRounds = 4
	// firstFetchPause is the pause after the first round. It doubles after each further one.
	firstFetchPause = 100 * time.Millisecond
	// chunkTimeout is how long a source may take to send the next chunk.
	chunkTimeout = 5 * time.Second
)

// fetcher fetches modules from other nodes. It fetches each module only once at a time.
type fetcher struct {
	modules *modules

	mu      sync.Mutex // guards the field below and the fields of flights
	flights map[modulestore.Hash]*flight
}

// flight is a fetch in progress. It ends when the module has arrived, when no source has it, or
// when nobody waits any more.
type flight struct {
	hash    modulestore.Hash
	cancel  context.CancelFunc
	waiters int
	sources []*pb.ModuleSource // of all who wait

	got  atomic.Int64 // bytes of the module on this node
	size atomic.Int64 // size of the module; zero while unknown

	done chan struct{}
	err  error // set before done is closed
}

func newFetcher(ms *modules) *fetcher {
	return &fetcher{modules: ms, flights: map[modulestore.Hash]*flight{}}
}

// fetch returns once the module is in the store.
func (f *fetcher) fetch(ctx context.Context, hash modulestore.Hash, sources []*pb.ModuleSource) error {
	if _, ok := f.modules.store.Has(hash); ok {
		return nil
	}
	return spanned(ctx, "fetch module", func(ctx context.Context) error { return f.await(ctx, hash, sources) })
}

func (f *fetcher) await(ctx context.Context, hash modulestore.Hash, sources []*pb.ModuleSource) error {
	for {
		if _, ok := f.modules.store.Has(hash); ok {
			return nil
		}
		fl, joined := f.join(ctx, hash, sources)
		if !joined { // it is being canceled because nobody waited
			select {
			case <-fl.done:
				continue
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		select {
		case <-fl.done:
			f.leave(fl)
			return fl.err
		case <-ctx.Done():
			f.leave(fl)
			return context.Cause(ctx)
		}
	}
}

// progress returns how much of a module has been fetched, and its size, or zeros if it isn't being
// fetched.
func (f *fetcher) progress(hash modulestore.Hash) (got, size int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fl := f.flights[hash]
	if fl == nil {
		return 0, 0
	}
	return fl.got.Load(), fl.size.Load()
}

func (f *fetcher) join(request context.Context, hash modulestore.Hash, sources []*pb.ModuleSource) (fl *flight, joined bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fl = f.flights[hash]
	if fl == nil {
		ctx, cancel := context.WithCancel(tracing.Follow(f.modules.life, request))
		fl = &flight{hash: hash, cancel: cancel, done: make(chan struct{})}
		f.flights[hash] = fl
		f.modules.work.Add(1) // safe: the caller is already counted in work
		go f.fly(ctx, fl)
	} else if fl.waiters == 0 {
		return fl, false
	}
	fl.waiters++
	for _, s := range sources {
		known := slices.ContainsFunc(fl.sources, func(k *pb.ModuleSource) bool { return k.GetRpcAddr() == s.GetRpcAddr() })
		if !known && s.GetRpcAddr() != "" && s.GetNodeId() != f.modules.self.id {
			fl.sources = append(fl.sources, s)
		}
	}
	return fl, true
}

func (f *fetcher) leave(fl *flight) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if fl.waiters--; fl.waiters == 0 {
		fl.cancel()
	}
}

// fly runs a fetch.
func (f *fetcher) fly(ctx context.Context, fl *flight) {
	defer f.modules.work.Done()
	defer fl.cancel()
	err := f.fetchFromAny(ctx, fl)
	if err == nil {
		f.modules.metrics.fetched.Inc()
	} else {
		f.modules.metrics.fetchFailed.Inc()
	}
	f.mu.Lock()
	delete(f.flights, fl.hash)
	f.mu.Unlock()
	fl.err = err
	close(fl.done)
}

// sourcesOf returns the nodes to ask: first those in the orders, then the voters.
func (f *fetcher) sourcesOf(fl *flight) []Voter {
	f.mu.Lock()
	var all []Voter
	for _, s := range fl.sources {
		all = append(all, Voter{s.GetNodeId(), s.GetRpcAddr()})
	}
	f.mu.Unlock()
	for _, v := range f.modules.voters.Voters() {
		if v.NodeID != f.modules.self.id && v.Addr != "" && !slices.ContainsFunc(all, func(k Voter) bool { return k.Addr == v.Addr }) {
			all = append(all, v)
		}
	}
	return all
}

// fetchFromAny tries the sources in turn until the module is complete. After an interrupted
// transfer, the next source continues where it broke off.
func (f *fetcher) fetchFromAny(ctx context.Context, fl *flight) error {
	for round := 1; ; round++ {
		var errs []error
		var progress int64
		sources := f.sourcesOf(fl)
		without := 0
		for _, s := range sources {
			var got int64
			err := stall.Do(ctx, chunkTimeout, func(ctx context.Context) (err error) {
				got, err = f.fetchFrom(ctx, fl, s)
				return err
			})
			if err == nil {
				return nil
			}
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if _, own := errors.AsType[*fs.PathError](err); own {
				return err // this node can't store it, whatever the source
			}
			progress += got
			if rpc.CodeOf(err) == rpc.ModuleNotFound {
				without++
			}
			errs = append(errs, fmt.Errorf("%s: %w", s.Addr, err))
		}
		if progress > 0 {
			round = 1
		}
		if without == len(sources) || round == fetchRounds {
			return unobtainable(fl.hash, sources, errors.Join(errs...))
		}
		if !retry.Pause(ctx, retry.Backoff{First: firstFetchPause, Most: time.Minute}.Delay(round-1)) {
			return context.Cause(ctx)
		}
	}
}

func unobtainable(hash modulestore.Hash, sources []Voter, err error) error {
	if len(sources) == 0 {
		return rpc.Errorf(rpc.ModuleNotFound,
			"module %s is not on this node, and there is no other node to ask; push it with wasmatrix module push", hash)
	}
	addrs := make([]string, len(sources))
	for n, s := range sources {
		addrs[n] = s.Addr
	}
	return rpc.Errorf(rpc.ModuleNotFound,
		"module %s is not available from any of the %d nodes asked; push it again with wasmatrix module push: %w",
		hash.Short(), len(sources), err).With("module_hash", string(hash)).With("asked", strings.Join(addrs, ","))
}

// fetchFrom fetches the module, or its missing part, from one source. It returns the number of
// bytes received.
func (f *fetcher) fetchFrom(ctx context.Context, fl *flight, s Voter) (got int64, err error) {
	hash := fl.hash
	conn := f.modules.peers.Conn(s.NodeID, s.Addr)
	client := pb.NewModuleServiceClient(conn)
	stat, err := client.StatModule(ctx, &pb.StatModuleRequest{ModuleHash: string(hash)})
	if err != nil {
		return 0, err
	}
	if !stat.GetPresent() {
		return 0, rpc.Errorf(rpc.ModuleNotFound, "does not have the module")
	}
	in, err := f.modules.store.Receive(hash, int64(stat.GetSizeBytes()))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, in.Close()) }() // keeps the received part unless it was committed
	fl.size.Store(int64(stat.GetSizeBytes()))
	fl.got.Store(in.Offset())
	stream, err := client.FetchModule(ctx,
		&pb.FetchModuleRequest{ModuleHash: string(hash), Offset: uint64(in.Offset()), AcceptsCompressed: true})
	if err != nil {
		return 0, err
	}
	var codec modulewire.Codec
	for {
		m, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			if err := in.Commit(); err != nil {
				return 0, err // bytes with the wrong hash are no progress
			}
			return got, nil
		}
		if err != nil {
			return got, err
		}
		stall.Progress(ctx)
		chunk, err := codec.Decode(m)
		if err != nil {
			return got, err
		}
		n, err := in.Write(chunk)
		got += int64(n)
		fl.got.Add(int64(n))
		f.modules.metrics.fetchedBytes.Add(float64(n))
		if err != nil {
			return got, err
		}
	}
}
