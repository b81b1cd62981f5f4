package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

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
	// How long a command waits for the Raft loop before it checks that its caller still waits.
	enqueueTimeout = 5 * time.Second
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

func (k *seatKeeper) raftConfig() *raft.Config {
	r := k.cfg.timing().RaftConfig(k.cfg.NodeID, k.raftLog())
	r.TrailingLogs, r.SnapshotThreshold, r.SnapshotInterval = trailingLogs, snapshotThreshold, snapshotInterval
	return r
}

func (k *seatKeeper) raftLog() raftlink.LineLog {
	return raftlink.LineLog{Log: k.cfg.Log, Component: "raft"}
}

// raftLeader returns the leader and its term from Raft, as of one moment. If the term changed
// between the two reads, an old leader could be announced as the leader of the new term. Raft
// clears the leader before it enters a later term.
func (k *seatKeeper) raftLeader() (id string, term uint64) {
	s := k.current()
	for {
		before := s.raft.CurrentTerm()
		leader := s.copy.Leader()
		if term = s.raft.CurrentTerm(); term == before {
			return leader, term
		}
	}
}

// configuredVoters returns the ids of the voters in this node's Raft configuration.
func (k *seatKeeper) configuredVoters() []string { return raftlink.Voters(k.raft()) }

func (k *seatKeeper) othersVote() bool {
	ids := k.configuredVoters()
	return len(ids) > 1 && contains(ids, k.cfg.NodeID)
}

// Standbys returns the ids of the nodes that keep a copy without a vote, from this node's Raft
// configuration.
func (c *Cluster) Standbys() []string { return c.seats.standbys() }

// standbys implements [Cluster.Standbys].
func (k *seatKeeper) standbys() []string { return raftlink.Standbys(k.raft()) }

// Apply commits a command to the log and applies it to this node's state. Only the leader can do
// that. An error from the state machine is returned unchanged.
func (c *Cluster) Apply(ctx context.Context, cmd *pb.Command) error { return c.seats.apply(ctx, cmd) }

// apply implements [Cluster.Apply].
func (k *seatKeeper) apply(ctx context.Context, cmd *pb.Command) error {
	raw, err := encode(cmd)
	if err != nil {
		return err
	}
	began, s := time.Now(), k.current()
	var f raft.ApplyFuture
	err = s.enqueue(ctx, func() raft.Future {
		f = s.raft.Apply(raw, enqueueTimeout)
		return f
	})
	if err != nil {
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
	s := k.current()
	return s.enqueue(ctx, func() raft.Future { return s.raft.Barrier(enqueueTimeout) })
}

// enqueue offers an entry to Raft until its loop has accepted it, and waits for the result. That
// loop accepts nothing during a write. If a slow disk were an error, no new leader could take over.
func (s *seat) enqueue(ctx context.Context, offer func() raft.Future) error {
	for {
		err := s.copy.Wait(ctx, offer())
		if !errors.Is(err, raft.ErrEnqueueTimeout) || ctx.Err() != nil || !s.copy.Leads() {
			return err
		}
	}
}

// Term returns this node's Raft term. The node has voted in no later one.
func (c *Cluster) Term() uint64 { return c.seats.raft().CurrentTerm() }

// ConfiguredAt returns a time at which this node already had its newest list of voters.
func (c *Cluster) ConfiguredAt() time.Time { return c.seats.current().copy.ConfiguredAt() }

// VerifyLeader asks a majority of the voters whether this node still leads.
func (c *Cluster) VerifyLeader(ctx context.Context) error {
	s := c.seats.current()
	return s.copy.Wait(ctx, s.raft.VerifyLeader())
}
