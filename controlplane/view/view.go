package view

import (
	"context"
	"log/slog"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// View holds what this node knows of the cluster. It lives as long as the node.
type View struct {
	*Directory

	Local   LocalAgent
	Log     *slog.Logger
	Started time.Time

	Ledger    *ledger.Ledger
	EventLog  *EventLog
	Reporters *Reporters
	Board     *Board
	Usages    *Usages
	Usage     *UsageReader
	Copies    *Copies
	Vacancy   *Vacancy
	Metrics   *Metrics
}

// Config configures a [View].
type Config struct {
	NodeID, NodeName string
	// CopiesPath is the file for the copies of silent nodes; "" keeps them only in memory.
	CopiesPath string
	// ProbeFailed is [cluster.Cluster.ProbeFailed]; nil for never.
	ProbeFailed func(nodeID string) (failed, losesLarge bool)
	Log         *slog.Logger
}

// New returns a view without records.
func New(cfg Config, c Cluster, fsm *raftfsm.FSM, peers *rpc.Peers, local LocalAgent) *View {
	v := &View{
		Local: local, Log: cfg.Log, Started: time.Now(), Ledger: ledger.New(cfg.NodeID), EventLog: NewEventLog(),
		Reporters: &Reporters{}, Board: newBoard(), Usages: newUsages(), Metrics: newMetrics(),
	}
	v.Directory = &Directory{cfg.NodeID, cfg.NodeName, c, fsm, peers, cfg.ProbeFailed, v.Reporters.Reporting}
	v.Usage = &UsageReader{nodes: v.Directory, reporters: v.Reporters, usages: v.Usages, log: v.Log}
	v.Vacancy = &Vacancy{
		nodes: v.Directory, cluster: c, fsm: fsm, local: local, events: v.EventLog, reporters: v.Reporters, log: v.Log,
	}
	v.Copies = &Copies{
		nodes: v.Directory, cluster: c, fsm: fsm, peers: peers, started: v.Started, ledger: v.Ledger,
		reporters: v.Reporters, usages: v.Usages, log: v.Log, copiesPath: cfg.CopiesPath, copiesFile: newCopiesFile(),
	}
	return v
}

// Cluster is the part of [cluster.Cluster] that the control plane uses.
type Cluster interface {
	Leadership() cluster.Leadership
	Members() []cluster.Member
	Member(nodeID string) (cluster.Member, bool)
	Voters() []string
	// LastKnown returns the nodes in the metadata on this node's disk, committed or not.
	LastKnown() ([]*pb.Node, error)
	ClusterID() string
	// NameAt asks the node at a gossip address for its name. It returns "" if the node isn't there.
	NameAt(ctx context.Context, nodeID, addr string) string
	// Changed returns a channel that is closed when any of the above may have changed.
	Changed() <-chan struct{}
	Apply(ctx context.Context, cmd *pb.Command) error
	Barrier(ctx context.Context) error
	VerifyLeader(ctx context.Context) error
	// Term returns this node's Raft term. It has not voted in a later one.
	Term() uint64
	// Quorum returns which quorum this node belongs to. operator recover founds a new one.
	Quorum() cluster.Quorum
	TransferLeadership(ctx context.Context) error
}

var _ Cluster = (*cluster.Cluster)(nil)

// LocalAgent is the part of this node's agent that the control plane uses.
type LocalAgent interface {
	// RecordEvent adds an event to this node's reports, so that all voters receive it.
	RecordEvent(e *pb.Event)
	// Witnessed reports whether a voter on another node has the newest record of an instance of
	// this node.
	Witnessed(instanceID string) bool
}

// PutSetting tries once to store a setting in the metadata.
func PutSetting(ctx context.Context, c Cluster, key, value string) error {
	return c.Apply(ctx, raftfsm.PutSetting(key, value))
}
