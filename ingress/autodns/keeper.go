package autodns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/ingress/autodns/zone"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// AllAddresses is what a node registers if its ingress listens on all addresses of its host.
const AllAddresses = "ingress-on-all-addresses"

const (
	// lookEvery is how often the cluster is compared with the view of the last round.
	lookEvery = 500 * time.Millisecond
	// longestGap is the most that counts between two looks. If this node stalls, its gossip is old.
	longestGap = 2 * time.Second
	// The zones are read again after recheckAfter if the view was new, and then every readEvery.
	recheckAfter, readEvery = 15 * time.Second, time.Minute
	// flushWithin limits how long a drain or a command waits for the records.
	flushWithin = 5 * time.Second
	// atOnce limits the names of a zone that are changed in parallel.
	atOnce = 8
)

var (
	outagePauses = retry.Backoff{First: 2 * time.Second, Most: readEvery}
	errOutdated  = errors.New("the nodes have changed during the round")
)

// Cluster is the part of [cluster.Cluster] that a [Keeper] uses.
type Cluster interface {
	Leadership() cluster.Leadership
	Voters() []string
	Member(nodeID string) (cluster.Member, bool)
	HostAddrs(nodeID string) []netip.Addr
	Apply(ctx context.Context, cmd *pb.Command) error
	Barrier(ctx context.Context) error
	VerifyLeader(ctx context.Context) error
}

// Config configures a [Keeper].
type Config struct {
	Cluster  Cluster
	Metadata *raftfsm.FSM
	// Names returns the names that should lead to the nodes. ok is false until the routes are known.
	Names  func() (names []string, ok bool)
	Leader pb.DNSServiceClient
	// Node returns a client for another node.
	Node func(nodeID, addr string) pb.DNSServiceClient
	Log  *slog.Logger
}

// Keeper keeps the records while its node leads, and serves DNSService.
type Keeper struct {
	pb.UnimplementedDNSServiceServer

	cfg     Config
	open    func(url, secret string) (*zone.Access, error)
	turn    chan struct{} // has a token during a round
	asking  chan struct{} // has a token while the voters are checked
	editing sync.Mutex    // held while the settings are changed

	mu     sync.Mutex        // guards the fields below
	health map[string]health // by node id
	looked time.Time
	last   outcome
	checks map[string]*voterCheck // by node id
	opened [2]string              // the URL and the secret of access
	access *zone.Access
}

// outcome describes a round.
type outcome struct {
	term     uint64
	view     view
	names    map[string]result
	err      error
	failures int // in a row
	next     time.Time
}

// result describes a name after a round.
type result struct {
	entry   *pb.DNSEntry
	visible time.Time // when all name servers have the cluster's first records
}

// New returns a keeper. It does nothing before Run.
func New(cfg Config) *Keeper {
	return &Keeper{cfg: cfg, open: zone.Open, turn: make(chan struct{}, 1), asking: make(chan struct{}, 1)}
}

// Run works until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { k.whileSet(ctx, func() { k.nodes() }) }) // also during a slow round
	watching.Go(func() { k.whileSet(ctx, func() { k.checkVoters(ctx) }) })
	k.whileSet(ctx, func() { k.round(ctx) })
	return nil
}

func (k *Keeper) whileSet(ctx context.Context, look func()) {
	for retry.Pause(ctx, lookEvery) {
		changed := k.cfg.Metadata.Changed()
		if k.cfg.Metadata.DNS().GetUrl() != "" {
			look()
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// Flush brings the records up to date with the metadata. It gives up after a few seconds, or a
// quarter of the time that ctx has left. Later rounds then continue, and report failures.
func (k *Keeper) Flush(ctx context.Context) {
	within := flushWithin
	if deadline, ok := ctx.Deadline(); ok {
		within = min(within, time.Until(deadline)/4)
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	k.round(ctx)
}

// nodes updates the histories, and describes the nodes that have an ingress.
func (k *Keeper) nodes() (all []*pb.DNSEntry) {
	k.mu.Lock()
	defer k.mu.Unlock()
	before, passed := k.health, min(time.Since(k.looked), longestGap)
	k.health, k.looked = map[string]health{}, time.Now()
	for _, n := range k.cfg.Metadata.Nodes() {
		id := n.GetNodeId()
		m, _ := k.cfg.Cluster.Member(id)
		left := n.GetState() == pb.NodeState_NODE_STATE_LEFT || m.State == "left" ||
			k.cfg.Metadata.Setting(raftfsm.SettingRemoved(id)) == raftfsm.Removed
		h, seen := before[id]
		if !seen && before != nil {
			h.wait = readyAfter
		}
		k.health[id] = h.after(passed, m.State == "alive" && !m.Sick() && !left, left)
		if left || n.GetIngressUrl() == "" {
			continue
		}
		marks := k.cfg.Metadata.Setting(raftfsm.SettingDrained(id)) + k.cfg.Metadata.Setting(raftfsm.SettingRemoved(id))
		e := &pb.DNSEntry{Name: n.GetName(), State: k.health[id].state(n.GetState() == pb.NodeState_NODE_STATE_DRAINING || marks != "")}
		var err error
		if e.Addresses, err = addressesOf(n, k.cfg.Cluster.HostAddrs(id)); err != nil && k.health[id].alive {
			e.Detail, e.Problem = err.Error(), true
		}
		all = append(all, e)
	}
	return all
}

func (k *Keeper) view(s *pb.DNSSettings) view {
	v := view{owner: s.GetOwner(), revision: s.GetRevision(), adopt: s.GetAdopt()}
	v.names, _ = k.cfg.Names() // without them, the marked names still follow the nodes
	nodes := k.nodes()
	var current []string
	for _, n := range nodes {
		current = append(current, n.GetAddresses()...)
	}
	v.former = without(s.GetAddresses(), current)
	v.known = slices.Concat(v.former, sorted(current))
	v.wanted, v.tolerated = targets(nodes, v.known)
	return v
}

// round brings the zones up to date, if this node leads and that may be necessary.
func (k *Keeper) round(ctx context.Context) {
	select {
	case k.turn <- struct{}{}:
		defer func() { <-k.turn }()
	case <-ctx.Done():
		return
	}
	lead, last := k.cfg.Cluster.Leadership(), k.outcome()
	if !lead.Self || k.cfg.Metadata.DNS().GetUrl() == "" || last.term != lead.Term && k.cfg.Cluster.Barrier(ctx) != nil {
		return // if the barrier fails, the leadership is ending
	}
	s := k.cfg.Metadata.DNS()
	o := outcome{term: lead.Term, view: k.view(s), names: map[string]result{}}
	same := reflect.DeepEqual(o.view, last.view)
	if s.GetUrl() == "" || same && time.Now().Before(last.next) {
		return
	}
	if o.err = k.keepZones(ctx, s, o, last); o.err == nil && same {
		o.err = k.forget(ctx, o)
	}
	pause := readEvery
	switch {
	case o.err != nil && ctx.Err() != nil, errors.Is(o.err, errOutdated):
		o.err, o.failures, pause = last.err, last.failures, 0
	case o.err != nil:
		o.failures, pause = last.failures+1, outagePauses.Delay(last.failures)
		k.cfg.Log.WarnContext(ctx, "could not update the DNS records; retrying", "err", o.err, "retry_in", pause)
	case !same:
		pause = recheckAfter
	}
	o.next = time.Now().Add(pause)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.last = o
}

// forget drops the addresses of former nodes that no name has. Their hosts may get other uses.
func (k *Keeper) forget(ctx context.Context, o outcome) error {
	free := without(o.view.former, o.view.tolerated)
	for _, r := range o.names {
		if r.entry.GetState() != foreign {
			free = without(free, r.entry.GetAddresses())
		}
	}
	if len(free) == 0 {
		return nil
	}
	return k.edit(ctx, func(s *pb.DNSSettings) { s.Addresses = without(s.GetAddresses(), free) })
}

// outcome returns the last round, if it belongs to the current term and settings.
func (k *Keeper) outcome() outcome {
	term, revision := k.cfg.Cluster.Leadership().Term, k.cfg.Metadata.DNS().GetRevision()
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.last.term != term || k.last.view.revision != revision {
		return outcome{}
	}
	return k.last
}

// keepZones fills o.names. A zone or a name that fails doesn't stop the others.
func (k *Keeper) keepZones(ctx context.Context, s *pb.DNSSettings, o, last outcome) error {
	a, err := k.connect(s)
	if err == nil && len(without(o.view.known, s.GetAddresses())) > 0 {
		err = k.edit(ctx, func(s *pb.DNSSettings) { s.Addresses = o.view.known })
	}
	if err != nil {
		return err
	}
	var zones errgroup.Group
	results := make([]map[string]result, len(a.Zones))
	for n, name := range a.Zones {
		zones.Go(func() (err error) {
			results[n], err = k.keepZone(ctx, a, name, o.view, last)
			return err
		})
	}
	err = zones.Wait()
	for _, ofZone := range results {
		maps.Copy(o.names, ofZone)
	}
	// A name is adopted once. Otherwise two clusters could take it from each other forever.
	adopted := slices.DeleteFunc(slices.Clone(o.view.adopt), func(n string) bool { return o.names[n].entry.GetState() != kept })
	if len(adopted) > 0 {
		err = cmp.Or(err, k.edit(ctx, func(s *pb.DNSSettings) { s.Adopt = without(s.GetAdopt(), adopted) }))
	}
	return err
}

func (k *Keeper) keepZone(ctx context.Context, a *zone.Access, in string, v view, last outcome) (map[string]result, error) {
	c, err := read(ctx, a, in)
	if err != nil {
		return nil, err
	}
	v.names = sorted(v.names, v.between(c))
	var names errgroup.Group
	names.SetLimit(atOnce)
	results := map[string]result{}
	var changed []*pb.DNSEntry
	for _, name := range sorted(v.names, c.marked(v.owner)) {
		if zone.Of(name, a.Zones) != in {
			continue
		}
		e, steps := v.plan(c, name)
		before, r := values(c.find(name, "A", "AAAA")), result{e, last.names[name].visible}
		if len(steps) > 0 && (len(before) == 0 || slices.Contains(v.adopt, name)) {
			r.visible = time.Now().Add(a.Propagation)
		}
		if results[name] = r; len(steps) == 0 {
			continue
		}
		changed = append(changed, e)
		names.Go(func() error {
			err := k.take(ctx, a, v, steps)
			if err != nil {
				e.State, e.Addresses, e.Detail = pending, before, ""
			} else {
				k.cfg.Log.InfoContext(ctx, "changed the DNS records of a name", "host", name, "addresses", e.GetAddresses())
			}
			if e.GetDetail() != "" && len(before) == 0 {
				k.cfg.Log.WarnContext(ctx, "a new name in DNS needs your attention", "host", name, "reason", e.GetDetail())
			}
			return err
		})
	}
	err = names.Wait()
	if len(changed) > 0 {
		err = cmp.Or(err, v.confirm(ctx, a, in, changed))
	}
	return results, err
}

// confirm reads a zone again, and corrects the entries of the changed names. A service may accept a
// change without making it.
func (v view) confirm(ctx context.Context, a *zone.Access, in string, changed []*pb.DNSEntry) error {
	c, unread := read(ctx, a, in)
	err := unread
	for _, e := range changed {
		if unread != nil {
			e.State = pending
		} else if _, left := v.plan(c, e.GetName()); len(left) > 0 {
			e.State, e.Addresses, e.Detail = pending, values(c.find(e.GetName(), "A", "AAAA")), ""
			err = fmt.Errorf("the service has accepted the changes of %s, but the zone doesn't show them", e.GetName())
		}
	}
	return err
}

func read(ctx context.Context, a *zone.Access, name string) (content, error) {
	records, err := a.List(ctx, name)
	if err != nil {
		return content{}, fmt.Errorf("read the zone %s: %w", name, err)
	}
	return newContent(name, records), nil
}

// take takes steps for as long as this node leads, and their reasons hold.
func (k *Keeper) take(ctx context.Context, a *zone.Access, v view, steps []step) error {
	for _, s := range steps {
		if err := k.cfg.Cluster.VerifyLeader(ctx); err != nil {
			return err
		}
		if now := k.view(k.cfg.Metadata.DNS()); now.revision != v.revision || !slices.Equal(now.wanted, v.wanted) {
			return errOutdated
		}
		if err := s.take(ctx, a); err != nil {
			return err
		}
	}
	return nil
}

func (s step) take(ctx context.Context, a *zone.Access) error {
	verb, call := "add", a.Add
	if s.remove {
		verb, call = "remove", a.Remove
	}
	in := zone.Of(s.Name, a.Zones)
	if in == "" { // the settings may change during a challenge
		return fmt.Errorf("%s is in none of the zones", s.Name)
	}
	if err := call(ctx, in, s.Record); err != nil {
		return fmt.Errorf("%s the %s record of %s: %w", verb, s.Type, s.Name, err)
	}
	return nil
}

// connect returns the same access while the settings stay, because it counts the requests.
func (k *Keeper) connect(s *pb.DNSSettings) (*zone.Access, error) {
	if s.GetUrl() == "" {
		return nil, errOff
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if key := [2]string{s.GetUrl(), s.GetSecret()}; key != k.opened {
		a, err := k.open(s.GetUrl(), s.GetSecret())
		if err != nil {
			return nil, err
		}
		k.opened, k.access = key, a
	}
	return k.access, nil
}

func (k *Keeper) edit(ctx context.Context, change func(*pb.DNSSettings)) error {
	k.editing.Lock()
	defer k.editing.Unlock()
	if err := k.cfg.Cluster.Barrier(ctx); err != nil {
		return err
	}
	s := cmp.Or(k.cfg.Metadata.DNS(), &pb.DNSSettings{ClusterId: k.cfg.Metadata.ClusterID()})
	change(s)
	cmd, err := raftfsm.PutDNS(s)
	if err != nil {
		return err
	}
	return k.cfg.Cluster.Apply(ctx, cmd)
}
