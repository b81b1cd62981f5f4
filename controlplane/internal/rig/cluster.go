package rig

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// Cluster is a cluster with fixed members that this node leads.
type Cluster struct {
	Nodes   []cluster.Member
	Deposed *atomic.Bool // if set, this node has lost the leadership without knowing it; nil for never
}

// Leadership implements [view.Cluster].
func (c Cluster) Leadership() cluster.Leadership {
	return cluster.Leadership{NodeID: "me", Term: 1, Self: true}
}

// Members implements [view.Cluster].
func (c Cluster) Members() []cluster.Member { return c.Nodes }

// Voters implements [view.Cluster].
func (c Cluster) Voters() []string { return []string{"me"} }

// LastKnown implements [view.Cluster].
func (c Cluster) LastKnown() ([]*pb.Node, error) { return nil, nil }

// ClusterID implements [view.Cluster].
func (c Cluster) ClusterID() string { return "simulated" }

// Changed implements [view.Cluster].
func (c Cluster) Changed() <-chan struct{} { return make(chan struct{}) }

// Barrier implements [view.Cluster].
func (c Cluster) Barrier(context.Context) error { return nil }

// VerifyLeader implements [view.Cluster].
func (c Cluster) VerifyLeader(context.Context) error { return nil }

// Quorum implements [view.Cluster].
func (c Cluster) Quorum() cluster.Quorum { return cluster.Quorum{} }

// Member implements [view.Cluster].
func (c Cluster) Member(nodeID string) (cluster.Member, bool) {
	n := slices.IndexFunc(c.Nodes, func(m cluster.Member) bool { return m.NodeID == nodeID })
	if n < 0 {
		return cluster.Member{}, false
	}
	return c.Nodes[n], true
}

// NameAt implements [view.Cluster].
func (c Cluster) NameAt(_ context.Context, nodeID, addr string) string {
	if m, ok := c.Member(nodeID); ok && view.Reachable(m) && m.GossipAddr == addr {
		return m.Name
	}
	return ""
}

// Term implements [view.Cluster].
func (c Cluster) Term() uint64 {
	if c.Deposed != nil && c.Deposed.Load() {
		return 2
	}
	return 1
}

// Apply implements [view.Cluster].
func (c Cluster) Apply(context.Context, *pb.Command) error {
	return errors.New("a simulated cluster has no log")
}

// TransferLeadership implements [view.Cluster].
func (c Cluster) TransferLeadership(context.Context) error {
	return errors.New("a simulated cluster has one leader")
}

// DiscardEvents is a [view.LocalAgent] that does nothing.
type DiscardEvents struct{}

// RecordEvent implements [view.LocalAgent].
func (DiscardEvents) RecordEvent(*pb.Event) {}

// Witnessed implements [view.LocalAgent].
func (DiscardEvents) Witnessed(string) bool { return false }

// VotingCluster has voters and a term.
type VotingCluster struct {
	Cluster
	VoterIDs []string
	Current  *atomic.Uint64
	Outvoted bool // Raft's own check says that this node doesn't lead
}

// Voters implements [view.Cluster].
func (c VotingCluster) Voters() []string { return c.VoterIDs }

// Term implements [view.Cluster].
func (c VotingCluster) Term() uint64 { return c.Current.Load() }

// VerifyLeader implements [view.Cluster].
func (c VotingCluster) VerifyLeader(context.Context) error {
	if c.Outvoted {
		return errors.New("node is not the leader")
	}
	return nil
}

// StoringCluster applies commands to the metadata.
type StoringCluster struct {
	Cluster

	OnApply func(*pb.Command)
}

// Apply implements [view.Cluster].
func (c StoringCluster) Apply(_ context.Context, cmd *pb.Command) error {
	c.OnApply(cmd)
	return nil
}

// ThreeVoters has the voters me, n1 and n2.
type ThreeVoters struct {
	Cluster

	Leader string
}

// Voters implements [view.Cluster].
func (ThreeVoters) Voters() []string { return []string{"me", "n1", "n2"} }

// Leadership implements [view.Cluster].
func (c ThreeVoters) Leadership() cluster.Leadership { return cluster.Leadership{NodeID: c.Leader} }

// LocalLog applies commands at once.
type LocalLog struct {
	Cluster

	FSM *raftfsm.FSM
}

// Apply implements [view.Cluster].
func (c LocalLog) Apply(_ context.Context, cmd *pb.Command) error {
	raw, err := proto.Marshal(cmd)
	if err != nil {
		return err
	}
	err, _ = c.FSM.Apply(&raft.Log{Data: raw}).(error)
	return err
}

// DeposableCluster also fails Raft's own checks once its leader is deposed.
type DeposableCluster struct {
	StoringCluster

	VoterIDs []string
	Full     atomic.Bool // the log takes no entries

	Barriers atomic.Int32
}

// Apply implements [view.Cluster].
func (c *DeposableCluster) Apply(ctx context.Context, cmd *pb.Command) error {
	if c.Full.Load() {
		return errors.New("the disk is full")
	}
	return c.StoringCluster.Apply(ctx, cmd)
}

// Voters implements [view.Cluster].
func (c *DeposableCluster) Voters() []string { return c.VoterIDs }

// Barrier implements [view.Cluster].
func (c *DeposableCluster) Barrier(ctx context.Context) error {
	c.Barriers.Add(1)
	return c.VerifyLeader(ctx)
}

// VerifyLeader implements [view.Cluster].
func (c *DeposableCluster) VerifyLeader(ctx context.Context) error {
	return VotingCluster{Outvoted: c.Deposed.Load()}.VerifyLeader(ctx)
}
