package cluster

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

const (
	// The metadata is small and rarely written, so few entries are kept for lagging followers.
	trailingLogs      = 256
	snapshotThreshold = 512
	snapshotInterval  = 30 * time.Second
	snapshotsKept     = 2
	// Timeout of one request between voters.
	raftIOTimeout = 5 * time.Second
	// How long a command may wait until the Raft loop accepts it.
	enqueueTimeout = 5 * time.Second
	// How long gossip may take to announce a change of this node.
	announceTimeout = time.Second
)

// idInLog returns the cluster's id from the snapshot or the log. If a node is killed right after
// founding, its id is nowhere else yet. The node must know it before Raft has replayed the log, so
// that it doesn't join another cluster.
func (k *seatKeeper) idInLog(log raft.LogStore) (string, error) {
	if id := k.fsm.ClusterID(); id != "" {
		return id, nil
	}
	first, err := log.FirstIndex()
	if err != nil {
		return "", fmt.Errorf("read the log: %w", err)
	}
	last, err := log.LastIndex()
	if err != nil {
		return "", fmt.Errorf("read the log: %w", err)
	}
	for index := max(first, 1); index <= last; index++ {
		entry, cmd := &raft.Log{}, &pb.Command{}
		if err := log.GetLog(index, entry); err != nil {
			return "", fmt.Errorf("read entry %d of the log: %w", index, err)
		}
		if entry.Type != raft.LogCommand || proto.Unmarshal(entry.Data, cmd) != nil {
			continue // applying the entry reports what is wrong with it
		}
		if id := cmd.GetFoundCluster().GetClusterId(); id != "" {
			return id, nil
		}
	}
	return "", nil
}

func (k *seatKeeper) raftConfig(t timing) *raft.Config {
	r := raft.DefaultConfig()
	r.LocalID = raft.ServerID(k.cfg.NodeID)
	r.HeartbeatTimeout, r.ElectionTimeout = t.heartbeat, t.election
	r.LeaderLeaseTimeout, r.CommitTimeout = t.lease, t.commit
	r.TrailingLogs, r.SnapshotThreshold, r.SnapshotInterval = trailingLogs, snapshotThreshold, snapshotInterval
	r.ShutdownOnRemove = false // a removed node may become a voter again
	r.Logger = k.raftLogger()
	return r
}

// addresses provides Raft with the current addresses from gossip instead of those in the log.
type addresses struct {
	roster *roster
	seats  *seatKeeper
}

// ServerAddr returns the Raft address of a voter. Gossip may not have seen it since this node has
// started. Then the address in the log is tried.
func (a addresses) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if addr := a.roster.addrOf(string(id)); addr != "" {
		return raftlink.Address(string(id), addr), nil
	}
	if s := a.seats.current(); s != nil {
		f := s.raft.GetConfiguration()
		for _, server := range f.Configuration().Servers {
			if server.ID == id && f.Error() == nil {
				return raftlink.Address(string(id), strings.TrimPrefix(string(server.Address), string(id)+"@")), nil
			}
		}
	}
	return "", fmt.Errorf("the address of node %s is not known", id)
}

// removedAfter is the number of election timeouts without a leader after which a voter believes
// gossip.
const removedAfter = 4

// Leadership describes who leads. A voter knows it from Raft, other nodes from the newest hint.
type Leadership struct {
	NodeID, Addr string // empty if no leader is known
	Term         uint64
	Self         bool
	Hinted       bool // known from other nodes, not from Raft
}

// overview tells who leads and who votes. It has no state: it weighs what this node's Raft says
// against the roster.
type overview struct {
	cfg    Config
	fsm    *raftfsm.FSM
	roster *roster
	seats  *seatKeeper
}

// Leadership returns the current leader, as far as this node knows.
func (c *Cluster) Leadership() Leadership { return c.overview.leadership() }

// leadership implements [Cluster.Leadership].
func (o *overview) leadership() Leadership {
	if id, term := o.seats.raftLeader(); id != "" {
		l := Leadership{NodeID: id, Addr: o.roster.addrOf(id), Term: term}
		l.Self = l.NodeID == o.cfg.NodeID && o.seats.raft().State() == raft.Leader
		if l.NodeID != o.cfg.NodeID || l.Self && !o.overtaken(l.Term) {
			return l
		}
	}
	votes := contains(o.seats.configuredVoters(), o.cfg.NodeID)
	told, m := o.roster.hinted()
	if m == nil || m.State != stateAlive || m.Self || votes && !o.lostVote(told, m) {
		return Leadership{}
	}
	addr := told.Addr
	if addr == "" {
		addr = m.RPCAddr
	}
	return Leadership{NodeID: told.NodeID, Addr: addr, Term: told.Term, Hinted: true}
}

// lostVote reports whether this node was removed from the voters of its Raft configuration
// while it was away. No leader tells it so: it has not contacted this node for longer than an
// election takes, although it is alive. Without that, a voter trusts Raft more than gossip.
func (o *overview) lostVote(told hint, leader *member) bool {
	r := o.seats.raft()
	if leader == nil || leader.State != stateAlive || leader.Self {
		return false
	}
	// Failed elections may have raised this node's term above that of a leader who never learns of it.
	leads := told.Term >= r.CurrentTerm() || leader.meta.GetLeaderId() == told.NodeID
	return leads && time.Since(r.LastContact()) > removedAfter*o.cfg.timing().election
}

// Votes reports whether this node is a voter, and so has up-to-date metadata.
func (c *Cluster) Votes() bool { return c.overview.votes() }

// votes implements [Cluster.Votes].
func (o *overview) votes() bool {
	if !contains(o.seats.configuredVoters(), o.cfg.NodeID) || o.seats.guard.Abstains() {
		return false
	}
	return !o.lostVote(o.roster.hinted())
}

// raftLeader returns the leader and its term from Raft, as of one moment. If the term changed
// between the two reads, an old leader could be announced as the leader of the new term. Raft
// clears the leader before it enters a later term.
func (k *seatKeeper) raftLeader() (id string, term uint64) {
	r := k.raft()
	for {
		before := r.CurrentTerm()
		_, leader := r.LeaderWithID()
		if term = r.CurrentTerm(); term == before {
			return string(leader), term
		}
	}
}

// overtaken reports whether a leader of a later term is known. While its disk hangs, Raft still
// believes that this node leads.
func (o *overview) overtaken(term uint64) bool {
	told, _ := o.roster.hinted()
	return told.Term > term
}

// hinted returns the newest hint and its node, as of one moment. The node is nil if gossip hasn't
// seen it.
func (r *roster) hinted() (hint, *member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.hint, r.members[r.hint.NodeID]
}

// SetLeaderHint records the leader that sent an order. Orders often arrive before gossip has
// announced the new leader.
func (c *Cluster) SetLeaderHint(nodeID, addr string, term uint64) {
	c.roster.setHint(nodeID, addr, term)
}

// setHint implements [Cluster.SetLeaderHint].
func (r *roster) setHint(nodeID, addr string, term uint64) {
	r.mu.Lock()
	told := hint{NodeID: nodeID, Addr: addr, Term: term}
	newer := told.replaces(r.hint)
	if newer {
		r.hint = told
	}
	r.mu.Unlock()
	if newer {
		r.changes.wake()
	}
}

// raftWatch passes changes of Raft on to gossip and the other loops, and paces Raft's heartbeats.
type raftWatch struct {
	cfg      Config
	fsm      *raftfsm.FSM
	metrics  *metrics
	changes  *changes
	news     signal // raised when there is something to announce
	id       *idKeeper
	seats    *seatKeeper
	overview *overview
	gossip   *gossip

	asked   chan struct{} // follow receives from it to show that it is running
	beats   chan bool     // from follow to beat: whether to send heartbeats
	beating bool          // the last value sent on beats; only follow uses it
}

// follow announces each change of the leader or the voters, and adjusts Raft's heartbeat
// timeouts. ticking is when gossip started.
func (w *raftWatch) follow(ctx context.Context, ticking time.Time) error {
	seen := make(chan raft.Observation, 16)
	observer := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		w.metrics.observed(o)
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState, raft.PeerObservation:
			return true
		}
		return false
	})
	var watched *raft.Raft
	defer func() { watched.DeregisterObserver(observer) }()
	// Observations are dropped when the channel is full, and a follower's configuration changes
	// without one. A periodic check catches both.
	look := newMetronome(ticking, time.Second)
	defer look.stop()
	var before string
	for {
		if now := w.seats.raft(); now != watched {
			if watched != nil {
				watched.DeregisterObserver(observer)
			}
			now.RegisterObserver(observer)
			watched = now
		}
		w.keepPace()
		now := fmt.Sprint(w.overview.leadership(), w.seats.configuredVoters(), w.seats.standbys())
		if now != before {
			before = now
			w.announce()
		}
		if id := w.fsm.ClusterID(); id != "" {
			w.id.learn(id)
		}
		w.id.keep()
		select {
		case <-seen:
		case <-w.news:
			before = "" // announce
		case <-w.fsm.Changed():
		case <-w.asked:
		case <-look.C:
			look.next()
		case <-ctx.Done():
			return nil
		}
	}
}

// beat sends heartbeats to all followers at the same instant while this node leads. Raft itself
// would send each follower its own at random times, and an idle process pays for each wakeup.
func (w *raftWatch) beat(ctx context.Context, ticking time.Time) error {
	tick := newMetronome(ticking, w.cfg.timing().beat)
	defer tick.stop()
	tick.stop() // until this node leads
	for {
		select {
		case <-tick.C:
			w.seats.raft().VerifyLeader() // sends a heartbeat; the result doesn't matter
			tick.next()
		case leads := <-w.beats:
			if tick.stop(); leads {
				tick.next()
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// keepPace sets Raft's heartbeat timeout for this node's role. A follower waits that long before it
// stands for election. A leader only derives its heartbeat interval from it.
func (w *raftWatch) keepPace() {
	t := w.cfg.timing()
	leads := w.seats.raft().State() == raft.Leader
	if beats := leads && w.seats.othersVote(); beats != w.beating {
		w.beating = beats
		select {
		case <-w.beats: // drop a value that beat has not received yet
		default:
		}
		w.beats <- beats
	}
	err := w.seats.current().reconfigure(func(rc *raft.ReloadableConfig) {
		rc.HeartbeatTimeout, rc.ElectionTimeout = t.heartbeat, t.election
		if leads {
			rc.HeartbeatTimeout, rc.ElectionTimeout = t.leaderPace, max(t.leaderPace, t.election)
		}
	})
	if err != nil {
		w.cfg.Log.Error("could not change raft's timeouts; it keeps the old ones", "err", err)
	}
}

// announce wakes those who wait on Changed, and publishes this node's metadata through gossip if it
// has changed. All other nodes have to process what one publishes.
func (w *raftWatch) announce() {
	w.changes.wake()
	if err := w.gossip.tellDifferences(); err != nil {
		w.cfg.Log.Debug("gossip has not announced this node's new state yet", "err", err)
	}
}

// tell publishes this node's metadata through gossip.
func (g *gossip) tell() error { return g.tellIf(func(*pb.GossipMeta) bool { return true }) }

// tellDifferences publishes this node's metadata if it differs from what has been published.
func (g *gossip) tellDifferences() error {
	return g.tellIf(func(told *pb.GossipMeta) bool { return !proto.Equal(told, g.meta()) })
}

// tellChanges publishes the cluster's id and this host's addresses through gossip, unless that has
// been done.
func (g *gossip) tellChanges() error {
	moved := g.readAddrs()
	return g.tellIf(func(told *pb.GossipMeta) bool { return moved || told.GetClusterId() != g.id.get() })
}

// tellIf publishes this node's metadata if that is necessary after what has been published.
func (g *gossip) tellIf(necessary func(told *pb.GossipMeta) bool) error {
	g.telling.Lock()
	defer g.telling.Unlock()
	if !necessary(g.told) {
		return nil
	}
	g.cfg.Log.Debug("announcing this node's new state")
	defer g.hurry()()
	if err := g.list.UpdateNode(announceTimeout); err != nil {
		return err
	}
	g.told = g.published
	return nil
}

// configuredVoters returns the ids of the voters in this node's Raft configuration.
func (k *seatKeeper) configuredVoters() []string { return raftlink.Voters(k.raft()) }

// Standbys returns the ids of the nodes that keep a copy without a vote, from this node's Raft
// configuration.
func (c *Cluster) Standbys() []string { return c.seats.standbys() }

// standbys implements [Cluster.Standbys].
func (k *seatKeeper) standbys() []string { return raftlink.Standbys(k.raft()) }

// apply implements [Cluster.Apply].
func (k *seatKeeper) apply(ctx context.Context, cmd *pb.Command) error {
	raw, err := encode(cmd)
	if err != nil {
		return err
	}
	began := time.Now()
	f := k.raft().Apply(raw, enqueueTimeout)
	if err := wait(ctx, f); err != nil {
		return fmt.Errorf("write to the log: %w", err)
	}
	k.metrics.apply.Observe(time.Since(began).Seconds())
	if refused, ok := f.Response().(error); ok {
		return refused
	}
	return nil
}

func encode(cmd *pb.Command) ([]byte, error) {
	raw, err := proto.Marshal(cmd)
	if err != nil {
		return nil, fmt.Errorf("encode a command: %w", err)
	}
	return raw, nil
}

// Barrier returns once this leader has applied everything that earlier leaders committed.
func (c *Cluster) Barrier(ctx context.Context) error { return c.seats.barrier(ctx) }

// barrier implements [Cluster.Barrier].
func (k *seatKeeper) barrier(ctx context.Context) error {
	return wait(ctx, k.raft().Barrier(enqueueTimeout))
}

// Term returns this node's Raft term. The node has voted in no later one.
func (c *Cluster) Term() uint64 { return c.seats.raft().CurrentTerm() }

// VerifyLeader asks a majority of the voters whether this node still leads.
func (c *Cluster) VerifyLeader(ctx context.Context) error {
	return wait(ctx, c.seats.raft().VerifyLeader())
}

// TransferLeadership hands leadership to another voter.
func (c *Cluster) TransferLeadership(ctx context.Context) error {
	return c.voters.transferLeadership(ctx)
}

// transferLeadership implements [Cluster.TransferLeadership].
func (k *voterKeeper) transferLeadership(ctx context.Context) error {
	heirs := k.overview.heirs()
	return k.seats.current().copy.HandOver(ctx, func(id string) bool { return contains(heirs, id) })
}

// wait waits for a Raft future until ctx ends.
func wait(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1) // the goroutine ends when Raft completes the future, which it always does
	go func() { done <- f.Error() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (k *seatKeeper) raftLogger() hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Level: hclog.Info, DisableTime: true, Output: lineLog{log: k.cfg.Log, part: "raft"}})
}
