package nodes

import (
	"log/slog"
	"slices"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// MemberWatch follows what gossip says about the members.
type MemberWatch struct {
	term    *leadership.Term
	cluster view.Cluster
	fsm     *raftfsm.FSM
	local   view.LocalAgent
	log     *slog.Logger

	// inherited has the nodes that had registered when the term began. Others may register with this
	// leader before the watch has started.
	inherited []*pb.Node
	seen      map[string]string // by node id, the last state
}

// NewMemberWatch returns the watch of a term. Call it before any node registers in that term.
func NewMemberWatch(v *view.View, t *leadership.Term) *MemberWatch {
	return &MemberWatch{
		term: t, cluster: v.Cluster, fsm: v.FSM, local: v.Local, log: v.Log, inherited: v.FSM.Nodes(), seen: map[string]string{},
	}
}

// Run records membership changes as events and metadata, while this node leads.
func (w *MemberWatch) Run() {
	first := true
	for {
		changed := w.cluster.Changed()
		for _, m := range w.cluster.Members() {
			before, known := w.seen[m.NodeID]
			w.seen[m.NodeID] = m.State
			if before == m.State {
				continue
			}
			isMember := func(n *pb.Node) bool { return n.GetNodeId() == m.NodeID }
			if first && view.Reachable(m) && slices.ContainsFunc(w.inherited, isMember) {
				continue // an earlier leader has recorded that
			}
			w.memberChanged(m, known && reachableState(before), first)
		}
		first = false
		select {
		case <-changed:
		case <-w.term.Ctx.Done():
			return
		}
	}
}

func reachableState(state string) bool { return state == "alive" || state == "suspect" }

func (w *MemberWatch) memberChanged(m cluster.Member, wasThere, first bool) {
	switch m.State {
	case "alive":
		if !wasThere {
			view.ClusterEvent(w.term.Ctx, w.local, "node.joined", m.NodeID, m.Name, map[string]string{"rpc_addr": m.RPCAddr})
			// A node that restarts quickly may register before gossip has announced its return. Then
			// the case below has overwritten its state.
			if n, ok := w.fsm.Node(m.NodeID); ok && n.GetState() == pb.NodeState_NODE_STATE_LEFT {
				w.setNodeState(m, pb.NodeState_NODE_STATE_ACTIVE)
			}
		}
	case "left":
		if n, ok := w.fsm.Node(m.NodeID); ok && n.GetState() != pb.NodeState_NODE_STATE_LEFT {
			w.setNodeState(m, pb.NodeState_NODE_STATE_LEFT)
		}
		if !first {
			view.ClusterEvent(w.term.Ctx, w.local, "node.left", m.NodeID, m.Name, nil)
		}
	}
}

func (w *MemberWatch) setNodeState(m cluster.Member, state pb.NodeState) {
	set := &pb.SetNodeState{NodeId: m.NodeID, State: state}
	err := w.cluster.Apply(w.term.Ctx, &pb.Command{Op: &pb.Command_SetNodeState{SetNodeState: set}})
	if err != nil && w.term.Ctx.Err() == nil {
		w.log.Warn("could not record in the Raft log that a node left or returned", "peer", m.Name, "err", err)
	}
}
