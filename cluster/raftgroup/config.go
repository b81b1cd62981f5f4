package raftgroup

import (
	"cmp"
	"errors"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/cluster/succession"
	"github.com/wasmatrix/wasmatrix/internal/clock"
)

// Config configures a Group.
type Config struct {
	NodeID string // a UUID that never changes
	Dir    string // holds the log and the snapshots; created when the group is founded. The mark is beside it

	// OpenStream returns a new stream for the group's connections and closes the previous one.
	OpenStream func() StreamLayer
	// Addr returns a node's address from gossip, or "" if it is not known.
	Addr func(nodeID string) string
	// Full returns an error while too few replicas have disk space for more data. Data can still be
	// deleted then. It is called before each write. nil for never.
	Full func() error
	// Spare returns how many bytes this node's disk has for data that the group can do without, of
	// which it uses some already. nil for 1 GiB.
	Spare func(used int64) int64
	// Unsaved returns the time from which a backup may still need such data, and how many bytes that
	// part may take even if none are spare. nil for no backup.
	Unsaved func(used int64) (since time.Time, room int64)
	// Previews returns a function that reports whether an app was a preview at a time. Without it,
	// such data isn't dropped app by app.
	Previews func() func(app string, at time.Time) bool
	// Clock tells when such data, and keys, expire. nil for this host's clock.
	Clock *clock.Clock
	// Cramped reports whether a node's disk is nearly full, so that it shouldn't lead. nil for never.
	Cramped func(nodeID string) bool
	// TooSmall reports whether a node's disk can't hold the data. nil for never.
	TooSmall func(nodeID string) bool
	// Unfit reports whether a node can't do the work that comes with the leadership. nil for never.
	Unfit func(nodeID string) bool
	// Judge adds what all groups have in common to a view of the voters. nil for nothing.
	Judge func(*succession.View)
	// Barred reports whether a node is too sick to lead, so that the others refuse it. nil for never.
	Barred func(nodeID string) bool
	// Aside reports whether this node is set aside. nil for never.
	Aside func() bool
	// Stuck is called when a write to the log begins or ceases to hang or fail. nil for no calls.
	Stuck func(group string, stuck bool)
	// Probed returns how long the last probe of the disk has taken. nil for no probes.
	Probed func() time.Duration
	// Missing names the missing ones of these voters and says what to do, or returns "". nil for
	// nothing.
	Missing func(voters []string) string
	// Event records that damage was found or healed. nil for no events.
	Event func(kind string, details map[string]string)
	// Multiplies every timeout below, for slow machines and networks. Default 1.
	TimingMultiplier float64

	Log        *slog.Logger
	Registerer prometheus.Registerer // nil for none
}

// StreamLayer carries Raft's connections and can cut them all.
type StreamLayer = raftlink.StreamLayer

func (c Config) withDefaults() Config {
	c.TimingMultiplier = cmp.Or(c.TimingMultiplier, 1)
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	if c.Full == nil {
		c.Full = func() error { return nil }
	}
	if c.Spare == nil {
		c.Spare = func(int64) int64 { return 1 << 30 }
	}
	if c.Unfit == nil {
		c.Unfit = func(string) bool { return false }
	}
	if c.Aside == nil {
		c.Aside = func() bool { return false }
	}
	if c.TooSmall == nil {
		c.TooSmall = func(string) bool { return false }
	}
	if c.Cramped == nil {
		c.Cramped = func(string) bool { return false }
	}
	if c.Stuck == nil {
		c.Stuck = func(string, bool) {}
	}
	if c.Missing == nil {
		c.Missing = func([]string) string { return "" }
	}
	if c.Addr == nil {
		c.Addr = func(string) string { return "" }
	}
	return c
}

// Validate returns an error if a required field is missing.
func (c Config) Validate() error {
	if c.NodeID == "" || c.Dir == "" || c.OpenStream == nil {
		return errors.New("node id, directory and stream are required")
	}
	return nil
}

// timing holds the durations that TimingMultiplier scales. They were chosen by measurement:
// docs/internals/decisions/007-replicated-keys.md.
type timing struct {
	raftcopy.Timing

	// How long a replica may take to answer in which term it is.
	ask time.Duration
	// How long the writes of a new group wait for all its voters.
	gather time.Duration
	// How often the leader checks the group's members.
	look time.Duration
	// How long a standby that no leader has named may be silent. Once it is removed, it isn't added
	// again.
	standby time.Duration
}

func (c Config) timing() timing {
	x := func(d time.Duration) time.Duration { return time.Duration(float64(d) * c.TimingMultiplier) }
	return timing{
		Timing: raftcopy.Timing{
			Heartbeat: x(time.Second), Election: x(time.Second), Lease: x(time.Second), Commit: x(5 * time.Second),
			LeaderPace: x(2500 * time.Millisecond), Request: x(10 * time.Second), DiskHang: x(5 * time.Second),
		},
		ask:     x(time.Second),
		gather:  x(2 * time.Second),
		look:    x(time.Second),
		standby: x(time.Minute),
	}
}

const (
	// Number of log entries cached in memory. Followers mostly need the newest.
	cachedLogs = 64
	// EnqueueTimeout is how long a command may wait until the Raft loop accepts it.
	EnqueueTimeout = 5 * time.Second
)
