package rig

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// Node is a voter without the parts of a leader.
type Node struct {
	*view.View

	Checks *leadership.TermChecks
}

// NewNode returns a voter in [Surroundings]. Its name is its id.
func NewNode(cfg view.Config, c view.Cluster, fsm *raftfsm.FSM) *Node {
	cfg.NodeName, cfg.Log = cfg.NodeID, slog.New(slog.DiscardHandler)
	around, peers := Surround(c)
	return &Node{View: view.New(cfg, around, fsm, peers, DiscardEvents{}), Checks: leadership.NewTermChecks()}
}

// Lead holds what all other parts of a term need.
type Lead struct {
	*leadership.Term

	Recovery *leadership.Recovery
	Notary   *leadership.Notary
}

// NewLead begins a term, in which no node has answered yet.
func (n *Node) NewLead(ctx context.Context, number uint64, began time.Time) *Lead {
	t := leadership.NewTerm(ctx, n.View, n.Checks, &pb.Fence{Term: number, LeaderId: n.SelfID}, began)
	recovery := leadership.NewRecovery(n.View, t, 2*time.Second)
	return &Lead{Term: t, Recovery: recovery, Notary: leadership.NewNotary(n.View, t, recovery)}
}

// Leads returns a leader of [FourNodes]. All have listed their instances, and none can be called.
func Leads(t *testing.T) (*Node, *Lead, Cluster) {
	t.Helper()
	return LeadsWith(t, view.Config{})
}

// LeadsWith is like Leads, with further settings.
func LeadsWith(t *testing.T, cfg view.Config) (*Node, *Lead, Cluster) {
	t.Helper()
	fsm, c := FourNodes(t)
	cfg.NodeID = "me"
	n := NewNode(cfg, c, fsm)
	l := n.NewLead(t.Context(), 1, time.Now())
	Recover(l.Recovery, c)
	return n, l, c
}

// FourNodes returns the metadata and the cluster of the nodes me, n1, n2 and n3.
func FourNodes(t *testing.T) (*raftfsm.FSM, Cluster) {
	t.Helper()
	fsm, c := raftfsm.New(), Cluster{}
	for _, id := range []string{"me", "n1", "n2", "n3"} {
		Write(t, fsm, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: &pb.Node{
			NodeId: id, Name: id, State: pb.NodeState_NODE_STATE_ACTIVE,
			Limits: &pb.NodeLimits{MaxInstances: 10, MaxMemoryBytes: 1 << 30},
		}}}})
		c.Nodes = append(c.Nodes, cluster.Member{NodeID: id, Name: id, State: "alive"})
	}
	return fsm, c
}

// Recover ends a recovery as if all members had answered.
func Recover(r *leadership.Recovery, c Cluster) {
	r.Finish()
	for _, m := range c.Nodes {
		r.NoteAnswer(m.NodeID, nil)
	}
}

// Beside returns another voter with the same metadata.
func (n *Node) Beside(id string, c view.Cluster, copiesPath string) *Node {
	return NewNode(view.Config{NodeID: id, CopiesPath: copiesPath}, c, n.FSM)
}

// Register adds the RPCs with which voters compare their copies.
func (n *Node) Register(g grpc.ServiceRegistrar) {
	pb.RegisterControlPlaneServiceServer(g, voter{copies: n.Copies})
}

type voter struct {
	pb.UnimplementedControlPlaneServiceServer

	copies *view.Copies
}

func (v voter) ListCopies(req *pb.ListCopiesRequest, stream pb.ControlPlaneService_ListCopiesServer) error {
	return v.copies.Serve(req, stream, func() bool { return false })
}

func (v voter) CheckNode(ctx context.Context, req *pb.CheckNodeRequest) (*pb.CheckNodeResponse, error) {
	return v.copies.AnswerCheck(ctx, req)
}
