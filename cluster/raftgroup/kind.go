package raftgroup

import (
	"context"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/internal/clock"
)

// The groups, by the names that operators see.
const (
	Keys      = raftcopy.Keys
	Databases = raftcopy.Databases
)

// Kind describes what a group replicates.
type Kind[S State] struct {
	Name  string // for messages, such as "the replicated keys"
	Group string // for operators: Keys or Databases
	// Metrics is the beginning of the names of the group's metrics, and Subject what their help
	// calls the group.
	Metrics, Subject string
	// Open returns the state of a seat, and the store for its snapshots. If it returns a
	// [*damage.Error], the group quarantines the whole copy and gets a new one.
	Open func(Opening) (S, raft.SnapshotStore, error)
	// Durable is true if the state survives a restart, so that Raft doesn't restore it.
	Durable bool
	// Segments is true if the log is stored by package raftlog, and otherwise in bbolt. It is part of
	// the data format.
	Segments bool
	// Lease is how long a confirmed leader may answer reads without asking the voters again; 0 to ask
	// every time. A new leader waits for the lease of the old one. It must never become shorter in a
	// later version.
	Lease time.Duration
	// Skip returns the index after which a founding continues a log that ends at last, also a new
	// one. It must not be lower than last. nil to skip nothing.
	Skip func(last uint64) uint64
	// Upkeep is called about once a second on the leader, and again at once if it returns true. nil
	// for nothing.
	Upkeep func(context.Context, *Seat[S]) (more bool)
	// Verify reads all files of the state, and compares the state with that of the other voters. It
	// records damaged parts that the kind heals itself in [Opening.Damage]. It returns a
	// [*damage.Error] if the whole copy must be replaced. nil for nothing.
	Verify func(context.Context, *Seat[S], damage.Pace) error
	// Answer returns the response to another replica's [Group.Call]. If it is nil, the replica takes
	// no calls, also not those of [Group.CaughtUp].
	Answer func(ctx context.Context, s *Seat[S], request []byte) []byte
	// Serve serves the connection of another replica's [Group.OpenLine], until it or ctx ends. nil for
	// none.
	Serve func(ctx context.Context, s *Seat[S], line net.Conn)
	// BeforeHandOver is called on a leader that has found an heir. It must return within seconds. nil
	// for nothing.
	BeforeHandOver func(context.Context, *Seat[S])
}

// Opening holds the arguments of [Kind.Open].
type Opening struct {
	Dir string // of this founding; it contains the log
	// Log has all entries that this node has committed, but may lack the newest ones of a leader.
	Log raft.LogStore
	// Snapshots is a store in Dir that keeps the given number of snapshots.
	Snapshots func(keep int) (raft.SnapshotStore, error)
	// Recovering is true if the state only serves to found the group again: it gets the whole log,
	// committed or not, and then writes a snapshot.
	Recovering bool
	// Damage lists the parts of the state that are damaged. It outlives the seat.
	Damage *damage.List
	// Spare is [Config.Spare].
	Spare func(used int64) int64
	// Unsaved is [Config.Unsaved].
	Unsaved func(used int64) (since time.Time, room int64)
	// Previews is [Config.Previews].
	Previews func() func(app string, at time.Time) bool
	// Clock is [Config.Clock].
	Clock *clock.Clock
}

// State is a group's state machine on one node.
type State interface {
	raft.FSM
	// Broke returns a channel that is closed when the state can't be written. The group then opens it
	// again.
	Broke() <-chan struct{}
	// Due returns a channel that asks for a snapshot. Its value is the number of entries to keep in
	// the log, for replicas that lag behind.
	Due() <-chan uint64
	// Close is called after Raft has stopped.
	Close() error
}

// NotLeader is the error for a call on a node that doesn't lead. The caller may try again on node
// NodeID, or on any replica if that is empty.
type NotLeader struct {
	NodeID string
	of     string
	why    string // if there can't be a leader
}

func (e *NotLeader) Error() string {
	if e.why != "" {
		return e.of + " have no leader: " + e.why
	}
	if e.NodeID == "" {
		return "the leader of " + e.of + " is not known"
	}
	return "node " + e.NodeID + " leads " + e.of
}
