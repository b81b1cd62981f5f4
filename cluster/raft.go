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
func (c *Cluster) idInLog(log raft.LogStore) (string, error) {
	if id := c.fsm.ClusterID(); id != "" {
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

func (c *Cluster) raftConfig(t timing) *raft.Config {
	r := raft.DefaultConfig()
	r.LocalID = raft.ServerID(c.cfg.NodeID)
	r.HeartbeatTimeout, r.ElectionTimeout = t.heartbeat, t.election
	r.LeaderLeaseTimeout, r.CommitTimeout = t.lease, t.commit
	r.TrailingLogs, r.SnapshotThreshold, r.SnapshotInterval = trailingLogs, snapshotThreshold, snapshotInterval
	r.ShutdownOnRemove = false // a removed node may become a voter again
	r.Logger = c.raftLogger()
	return r
}

// addresses provides Raft with the current addresses from gossip instead of those in the log.
type addresses struct{ *Cluster }

// ServerAddr returns the Raft address of a voter. Gossip may not have seen it since this node has
// started. Then the address in the log is tried.
func (a addresses) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if addr := a.addrOf(string(id)); addr != "" {
		return raftlink.Address(string(id), addr), nil
	}
	if s := a.seat.Load(); s != nil {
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

// Leadership returns the current leader, as far as this node knows.
func (c *Cluster) Leadership() Leadership {
	if id, term := c.raftLeader(); id != "" {
		l := Leadership{NodeID: id, Addr: c.addrOf(id), Term: term}
		l.Self = l.NodeID == c.cfg.NodeID && c.raft().State() == raft.Leader
		if l.NodeID != c.cfg.NodeID || l.Self && !c.overtaken(l.Term) {
			return l
		}
	}
	votes := contains(c.configuredVoters(), c.cfg.NodeID)
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.members[c.hint.NodeID]
	if m == nil || m.State != stateAlive || m.Self || votes && !c.removedLocked() {
		return Leadership{}
	}
	addr := c.hint.Addr
	if addr == "" {
		addr = m.RPCAddr
	}
	return Leadership{NodeID: c.hint.NodeID, Addr: addr, Term: c.hint.Term, Hinted: true}
}

// removedLocked reports whether this node was removed from the voters of its Raft configuration
// while it was away. No leader tells it so: it has not contacted this node for longer than an
// election takes, although it is alive. Without that, a voter trusts Raft more than gossip.
func (c *Cluster) removedLocked() bool {
	r, leader := c.raft(), c.members[c.hint.NodeID]
	if leader == nil || leader.State != stateAlive || leader.Self {
		return false
	}
	// Failed elections may have raised this node's term above that of a leader who never learns of it.
	leads := c.hint.Term >= r.CurrentTerm() || leader.meta.GetLeaderId() == c.hint.NodeID
	return leads && time.Since(r.LastContact()) > removedAfter*c.cfg.timing().election
}

// Votes reports whether this node is a voter, and so has up-to-date metadata.
func (c *Cluster) Votes() bool {
	if !contains(c.configuredVoters(), c.cfg.NodeID) || c.guard.Abstains() {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.removedLocked()
}

// raftLeader returns the leader and its term from Raft, as of one moment. If the term changed
// between the two reads, an old leader could be announced as the leader of the new term. Raft
// clears the leader before it enters a later term.
func (c *Cluster) raftLeader() (id string, term uint64) {
	r := c.raft()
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
func (c *Cluster) overtaken(term uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.hint.Term > term
}

// SetLeaderHint records the leader that sent an order. Orders often arrive before gossip has
// announced the new leader.
func (c *Cluster) SetLeaderHint(nodeID, addr string, term uint64) {
	c.mu.Lock()
	told := hint{NodeID: nodeID, Addr: addr, Term: term}
	newer := told.replaces(c.hint)
	if newer {
		c.hint = told
	}
	c.mu.Unlock()
	if newer {
		c.wake()
	}
}

// followRaft announces each change of the leader or the voters, and adjusts Raft's heartbeat
// timeouts.
func (c *Cluster) followRaft(ctx context.Context) error {
	seen := make(chan raft.Observation, 16)
	observer := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		c.metrics.observed(o)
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
	look := newMetronome(c.ticking, time.Second)
	defer look.stop()
	var before string
	for {
		if now := c.raft(); now != watched {
			if watched != nil {
				watched.DeregisterObserver(observer)
			}
			now.RegisterObserver(observer)
			watched = now
		}
		c.keepPace()
		now := fmt.Sprint(c.Leadership(), c.configuredVoters(), c.Standbys())
		if now != before {
			before = now
			c.announce()
		}
		if id := c.fsm.ClusterID(); id != "" {
			c.learnClusterID(id)
		}
		c.keepClusterID()
		select {
		case <-seen:
		case <-c.news:
			before = "" // announce
		case <-c.fsm.Changed():
		case <-c.asked:
		case <-look.C:
			look.next()
		case <-ctx.Done():
			return nil
		}
	}
}

// beat sends heartbeats to all followers at the same instant while this node leads. Raft itself
// would send each follower its own at random times, and an idle process pays for each wakeup.
func (c *Cluster) beat(ctx context.Context) error {
	tick := newMetronome(c.ticking, c.cfg.timing().beat)
	defer tick.stop()
	tick.stop() // until this node leads
	for {
		select {
		case <-tick.C:
			c.raft().VerifyLeader() // sends a heartbeat; the result doesn't matter
			tick.next()
		case leads := <-c.beats:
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
func (c *Cluster) keepPace() {
	t := c.cfg.timing()
	leads := c.raft().State() == raft.Leader
	if beats := leads && c.othersVote(); beats != c.beating {
		c.beating = beats
		select {
		case <-c.beats: // drop a value that beat has not received yet
		default:
		}
		c.beats <- beats
	}
	err := c.seat.Load().reconfigure(func(rc *raft.ReloadableConfig) {
		rc.HeartbeatTimeout, rc.ElectionTimeout = t.heartbeat, t.election
		if leads {
			rc.HeartbeatTimeout, rc.ElectionTimeout = t.leaderPace, max(t.leaderPace, t.election)
		}
	})
	if err != nil {
		c.cfg.Log.Error("could not change raft's timeouts; it keeps the old ones", "err", err)
	}
}

// announce wakes those who wait on Changed, and publishes this node's metadata through gossip if it
// has changed. All other nodes have to process what one publishes.
func (c *Cluster) announce() {
	c.wake()
	if err := c.tellIf(func(told *pb.GossipMeta) bool { return !proto.Equal(told, c.meta()) }); err != nil {
		c.cfg.Log.Debug("gossip has not announced this node's new state yet", "err", err)
	}
}

// tell publishes this node's metadata through gossip.
func (c *Cluster) tell() error { return c.tellIf(func(*pb.GossipMeta) bool { return true }) }

// tellChanges publishes the cluster's id and this host's addresses through gossip, unless that has
// been done.
func (c *Cluster) tellChanges() error {
	moved := c.readAddrs()
	return c.tellIf(func(told *pb.GossipMeta) bool { return moved || told.GetClusterId() != c.ClusterID() })
}

// tellIf publishes this node's metadata if that is necessary after what has been published.
func (c *Cluster) tellIf(necessary func(told *pb.GossipMeta) bool) error {
	c.telling.Lock()
	defer c.telling.Unlock()
	if !necessary(c.told) {
		return nil
	}
	c.cfg.Log.Debug("announcing this node's new state")
	defer c.hurry()()
	if err := c.gossip.UpdateNode(announceTimeout); err != nil {
		return err
	}
	c.told = c.published
	return nil
}

// configuredVoters returns the ids of the voters in this node's Raft configuration.
func (c *Cluster) configuredVoters() []string { return raftlink.Voters(c.raft()) }

// Standbys returns the ids of the nodes that keep a copy without a vote, from this node's Raft
// configuration.
func (c *Cluster) Standbys() []string { return raftlink.Standbys(c.raft()) }

func (c *Cluster) apply(ctx context.Context, cmd *pb.Command) error {
	raw, err := encode(cmd)
	if err != nil {
		return err
	}
	began := time.Now()
	f := c.raft().Apply(raw, enqueueTimeout)
	if err := wait(ctx, f); err != nil {
		return fmt.Errorf("write to the log: %w", err)
	}
	c.metrics.apply.Observe(time.Since(began).Seconds())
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
func (c *Cluster) Barrier(ctx context.Context) error {
	return wait(ctx, c.raft().Barrier(enqueueTimeout))
}

// Term returns this node's Raft term. The node has voted in no later one.
func (c *Cluster) Term() uint64 { return c.raft().CurrentTerm() }

// VerifyLeader asks a majority of the voters whether this node still leads.
func (c *Cluster) VerifyLeader(ctx context.Context) error { return wait(ctx, c.raft().VerifyLeader()) }

// TransferLeadership hands leadership to another voter.
func (c *Cluster) TransferLeadership(ctx context.Context) error {
	heirs := c.heirs()
	return c.seat.Load().copy.HandOver(ctx, func(id string) bool { return contains(heirs, id) })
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

func (c *Cluster) raftLogger() hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Level: hclog.Info, DisableTime: true, Output: lineLog{log: c.cfg.Log, part: "raft"}})
}
