package provider

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"reflect"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	"github.com/wasmatrix/wasmatrix/internal/keptfile"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/queue"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
	"github.com/wasmatrix/wasmatrix/store/sql/spool"
)

// Config configures a [Host].
type Config struct {
	NodeID, NodeName string
	// Path is the file that stores the latest table of providers, with the secrets of their
	// backends. Empty for none.
	Path string
	// Open opens the engine of a provider on this node. It may block until ctx ends.
	Open func(ctx context.Context, d Definition) (Engine, error)
	// Keys is this node's part in the replicated keys, or nil if it has none.
	Keys Keys
	// Databases is its part in the replicated databases, or nil.
	Databases *replica.Group
	// Blobs is its part in the replicated blobs, or nil.
	Blobs ReplicatedBlobs
	// VolumeRoom answers [capability.AskVolumeRoom]; nil if the room is unknown.
	VolumeRoom func() (forRows, forBlobs int64)
	// Memory is charged for large rows on their way to a guest; nil for no limit.
	Memory *ram.Budget
	// Spools keeps large results until their guests read them; nil for a store with the defaults.
	Spools *spool.Store
	// Allow returns an error if a call from another node is forged; nil to trust all nodes.
	Allow func(context.Context, *pb.CapabilityCaller) error
	Log   *slog.Logger
	// Registerer registers the metrics; nil for none.
	Registerer prometheus.Registerer
}

// Definition is the configuration of a provider.
type Definition struct {
	ID, Type string
	Settings capability.Settings
}

// Engine is an open provider.
type Engine struct {
	// Calls implements the interface of the provider's type, such as [capability.KV].
	Calls any
	// Check returns an error while the engine doesn't work; nil if it always does.
	Check func(ctx context.Context) error
	// Close releases the engine's resources while calls may be in progress; nil if there are none.
	Close func() error
	// Prompt is true if calls return at once and need no timeout, as with a map in memory.
	Prompt bool
}

// Keys is the group of nodes that replicates keys and values.
type Keys interface {
	// Follow sets the nodes that should form the group; nil if there is no group yet.
	Follow(g *pb.ReplicaGroup)
	// Leader returns the node that serves calls, and whether it is this one. It returns "" if no
	// leader is known.
	Leader() (nodeID string, self bool)
	// Check returns an error while this node is the leader and no keys can be written.
	Check() error
	// Store returns the keys of a provider. It works only on the leader.
	Store(providerID string, quota capability.Quota) capability.KV
	// OwnCopy returns them for reading on a follower. Unavailable means that the leader must answer.
	OwnCopy(providerID string) capability.KV
	// WithCallID adds an id to a write, by which the group recognizes a repetition.
	WithCallID(ctx context.Context, id []byte) context.Context
}

// Host runs the providers of one node and finds those of others.
type Host struct {
	cfg   Config
	peers *rpc.Peers
	life  context.Context // ends with Close
	end   context.CancelFunc

	dropped prometheus.Counter // messages that another node didn't receive fast enough
	queues  *queue.Queues

	keysLeader, databasesLeader raftgroup.Locator

	setting sync.Mutex // guards table and stored; held while a table is applied
	table   *pb.SetProvidersRequest
	stored  *pb.SetProvidersRequest // the one on disk

	mu      sync.RWMutex // guards entries
	entries map[string]*entry
}

// entry is the state of a provider on this node. It is immutable: a change replaces it.
type entry struct {
	def      Definition
	provider *pb.Provider
	places   []*pb.ProviderPlace
	bad      error   // in its configuration
	here     *runner // nil if this node doesn't run it
	// Which Raft group stores its data, if it is placed on the voters.
	keys, databases bool
}

// New returns a host, which runs no providers before Start or Set.
func New(cfg Config, peers *rpc.Peers) *Host {
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	cfg.Spools = cmp.Or(cfg.Spools, &spool.Store{Memory: cfg.Memory})
	h := &Host{cfg: cfg, peers: peers, entries: map[string]*entry{}, dropped: prometheus.NewCounter(prometheus.CounterOpts{
		Name: "wasmatrix_capability_relay_dropped_total",
		Help: "Messages dropped because the node of the guest received them too slowly.",
	})}
	h.life, h.end = context.WithCancel(context.Background())
	if cfg.Keys != nil {
		h.keysLeader.Leader = cfg.Keys.Leader
	}
	if cfg.Databases != nil {
		h.databasesLeader.Leader = cfg.Databases.Leader
	}
	h.queues = queue.New(cfg.Databases, h.queueLimits)
	return h
}

// Start runs the providers of the table that is stored on disk.
func (h *Host) Start() error {
	if h.cfg.Registerer != nil {
		err := errors.Join(h.cfg.Registerer.Register(h.dropped), h.cfg.Registerer.Register(newCollector(h)))
		if h.cfg.Databases != nil {
			err = errors.Join(err, h.cfg.Registerer.Register(h.queues))
		}
		if err != nil {
			return fmt.Errorf("register provider metrics: %w", err)
		}
	}
	if h.cfg.Path == "" {
		return nil
	}
	table := &pb.SetProvidersRequest{}
	switch err := keptfile.Read(h.cfg.Path, table); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case errors.Is(err, keptfile.ErrDamaged): // it names the foundings and voters of the keys and databases
		h.cfg.Log.Warn("the stored providers are damaged; waiting for the leader to send them", "path", h.cfg.Path, "err", err)
		return nil
	case err != nil:
		return fmt.Errorf("read the stored providers: %w", err)
	}
	h.setting.Lock()
	defer h.setting.Unlock()
	h.stored = table
	h.take(table)
	return nil
}

// Close stops all providers and waits for them. Later calls fail.
func (h *Host) Close() {
	h.end()
	h.queues.Close()
	h.setting.Lock()
	defer h.setting.Unlock()
	h.mu.Lock()
	entries := h.entries
	h.entries = map[string]*entry{}
	h.mu.Unlock()
	for _, e := range entries {
		if e.here != nil {
			e.here.stop()
		}
	}
}

// Set applies a table of providers from a leader, unless it already has a newer one. It returns the
// errors of the providers that this node runs, by provider id.
func (h *Host) Set(req *pb.SetProvidersRequest) map[string]string {
	h.setting.Lock()
	if now := h.table; now == nil || later(req, now) {
		h.take(req)
		h.remember(req)
	}
	h.setting.Unlock()
	return h.failures()
}

func later(a, b *pb.SetProvidersRequest) bool {
	if a.GetFence().GetTerm() != b.GetFence().GetTerm() {
		return a.GetFence().GetTerm() > b.GetFence().GetTerm()
	}
	return a.GetVersion() > b.GetVersion()
}

// take applies a table. The caller holds h.setting.
func (h *Host) take(table *pb.SetProvidersRequest) {
	h.table = table
	if h.cfg.Keys != nil {
		h.cfg.Keys.Follow(table.GetReplicas())
	}
	if h.cfg.Databases != nil {
		h.cfg.Databases.Follow(table.GetDatabases())
	}
	h.mu.RLock()
	before := maps.Clone(h.entries)
	h.mu.RUnlock()
	entries := make(map[string]*entry, len(table.GetProviders()))
	for _, p := range table.GetProviders() {
		entries[p.GetProviderId()] = h.entryOf(p, table, before[p.GetProviderId()])
	}
	h.mu.Lock()
	h.entries = entries
	h.mu.Unlock()
	for id, old := range before {
		if old.here != nil && (entries[id] == nil || entries[id].here != old.here) {
			old.here.stop()
		}
	}
}

// entryOf returns the entry of a provider. It keeps a running engine whose configuration hasn't
// changed.
func (h *Host) entryOf(p *pb.Provider, table *pb.SetProvidersRequest, before *entry) *entry {
	e := &entry{
		def:      Definition{ID: p.GetProviderId(), Type: p.GetProviderType()},
		provider: p, places: table.GetPlaces()[p.GetProviderId()].GetNodes(),
	}
	if e.def.Settings, e.bad = capability.ReadSettings(p.GetProviderType(), p.GetConfig()); e.bad != nil {
		return e
	}
	replicated, group := capability.PlacementOf(p) == capability.OnVoters, capability.GroupOf(e.def.Type)
	e.keys, e.databases = replicated && group == capability.KeysGroup, replicated && group == capability.DatabasesGroup
	runs := p.GetState() == pb.ProviderState_PROVIDER_STATE_RUNNING && !replicated && h.isAmong(e.places)
	switch {
	case !runs:
	case before != nil && before.here != nil && reflect.DeepEqual(before.def, e.def):
		e.here = before.here
	default:
		e.here = h.start(e.def)
	}
	return e
}

func (h *Host) isAmong(places []*pb.ProviderPlace) bool {
	for _, p := range places {
		if p.GetNodeId() == h.cfg.NodeID {
			return true
		}
	}
	return false
}

// remember stores the table on disk, for a restart without a leader. The leader repeats it
// regularly, mostly without changes.
func (h *Host) remember(table *pb.SetProvidersRequest) {
	if h.cfg.Path == "" || h.stored != nil && sameContent(table, h.stored) {
		return
	}
	if err := keptfile.Write(h.cfg.Path, table); err != nil { // not fatal: the leader sends the table again after a restart
		h.cfg.Log.Warn("can't store the providers; a restart without a leader will miss changes", "path", h.cfg.Path, "err", err)
		return
	}
	h.stored = table
}

// sameContent reports whether two tables differ at most in their leader and version.
func sameContent(a, b *pb.SetProvidersRequest) bool {
	content := func(t *pb.SetProvidersRequest) *pb.SetProvidersRequest {
		return &pb.SetProvidersRequest{
			Providers: t.GetProviders(), Places: t.GetPlaces(), Replicas: t.GetReplicas(), Databases: t.GetDatabases(),
		}
	}
	return proto.Equal(content(a), content(b))
}

// firstTry is how long Set waits for the first attempt to open a provider. Most unreachable
// backends fail sooner.
const firstTry = 2 * time.Second

// failures returns the errors of this node's providers by id, without those that are still being
// opened.
func (h *Host) failures() map[string]string {
	h.mu.RLock()
	entries := h.entries
	h.mu.RUnlock()
	wrong := map[string]string{}
	patience := time.NewTimer(firstTry)
	defer patience.Stop()
	for id, e := range entries {
		if e.bad != nil {
			wrong[id] = e.bad.Error()
		}
		if e.keys && h.cfg.Keys != nil {
			if err := h.cfg.Keys.Check(); err != nil {
				wrong[id] = err.Error()
			}
		}
		if e.databases && h.cfg.Databases != nil {
			if err := h.cfg.Databases.Check(); err != nil {
				wrong[id] = err.Error()
			}
		}
		if e.here == nil {
			continue
		}
		select {
		case <-e.here.tried:
		case <-patience.C:
			patience.Reset(0) // don't wait for the others either
		}
		if _, err := e.here.engine(); err != nil && !errors.Is(err, errOpening) {
			wrong[id] = err.Error()
		}
	}
	return wrong
}

// runner opens one provider of this node, keeps retrying, and checks its health.
type runner struct {
	def   Definition
	log   *slog.Logger
	open  func(ctx context.Context, d Definition) (Engine, error)
	tried chan struct{} // closed after the first attempt
	ended chan struct{}
	ctx   context.Context
	end   context.CancelFunc

	mu  sync.RWMutex // guards all below
	now Engine
	err error // nil while it works
}

const (
	// checkEvery is the interval between health checks of an engine.
	checkEvery = 5 * time.Second
	// openTimeout limits one attempt to open an engine, and one health check.
	openTimeout = 5 * time.Second
	// Backoff between attempts to open an engine. It doubles from the first value to the second.
	reopenFirst = 100 * time.Millisecond
	reopenMost  = 5 * time.Second
)

var errOpening = capability.Errorf(capability.Unavailable, "it is starting")

func (h *Host) start(d Definition) *runner {
	r := &runner{
		def: d, log: h.cfg.Log.With("provider", d.ID), open: h.cfg.Open,
		tried: make(chan struct{}), ended: make(chan struct{}), err: errOpening,
	}
	r.ctx, r.end = context.WithCancel(h.life)
	go r.run()
	return r
}

// stop stops the provider and waits for it.
func (r *runner) stop() {
	r.end()
	<-r.ended
}

func (r *runner) run() {
	defer close(r.ended)
	tried := sync.OnceFunc(func() { close(r.tried) })
	defer tried()
	for again := (retry.Backoff{First: reopenFirst, Most: reopenMost}); ; {
		ctx, cancel := context.WithTimeout(r.ctx, openTimeout)
		engine, err := r.open(ctx, r.def)
		cancel()
		if r.ctx.Err() != nil && err == nil {
			closeEngine(engine)
		}
		if r.ctx.Err() != nil {
			return
		}
		if err == nil {
			r.set(engine, nil)
			r.log.Info("provider started", "provider_type", r.def.Type, "backend", r.def.Settings.Backend.String())
			r.watch(engine, tried)
			r.set(Engine{}, capability.Errorf(capability.Unavailable, "it is stopping"))
			closeEngine(engine)
			return
		}
		if r.fails(err) {
			r.log.Warn("can't start provider; retrying",
				"provider_type", r.def.Type, "backend", r.def.Settings.Backend.String(), "err", err)
		}
		tried()
		if !again.Wait(r.ctx) {
			return
		}
	}
}

func closeEngine(e Engine) {
	if e.Close != nil {
		_ = e.Close() // nothing can be done about an error
	}
}

// watch checks an engine's health until the provider is stopped. It calls asked after the first
// check. Failures are only reported: calls are still made, since they may succeed.
func (r *runner) watch(e Engine, asked func()) {
	if e.Check == nil {
		asked()
		<-r.ctx.Done()
		return
	}
	tick := time.Tick(checkEvery)
	for first := true; ; first = false {
		if !first {
			asked()
			select {
			case <-tick:
			case <-r.ctx.Done():
				return
			}
		}
		ctx, cancel := context.WithTimeout(r.ctx, openTimeout)
		err := e.Check(ctx)
		cancel()
		switch {
		case r.ctx.Err() != nil:
			return
		case err == nil:
			if r.fails(nil) {
				r.log.Info("provider works again")
			}
		case r.fails(err):
			r.log.Warn("provider is failing", "err", err)
		}
	}
}

func (r *runner) set(e Engine, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.now, r.err = e, err
}

// fails stores the current error, or nil, and reports whether the state changed.
func (r *runner) fails(err error) (news bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	news = (err == nil) != (r.err == nil) || errors.Is(r.err, errOpening)
	r.err = err
	return news
}

// engine returns the engine and the current error. The engine is empty before it is open.
func (r *runner) engine() (Engine, error) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.now, r.err
}
