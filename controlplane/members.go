package controlplane

import (
	"log/slog"
	"slices"

	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// memberWatch follows what gossip says about the members.
type memberWatch struct {
	term    *term
	cluster Cluster
	fsm     *raftfsm.FSM
	local   LocalAgent
	log     *slog.Logger

	// inherited has the nodes that had registered when the term began. Others may register with this
	// leader before the watch has started.
	inherited []*pb.Node
	seen      map[string]string // by node id, the last state
}

// newMemberWatch returns the watch of a term. Call it before any node registers in that term.
func newMemberWatch(v *View, t *term) *memberWatch {
	return &memberWatch{
		term: t, cluster: v.cluster, fsm: v.fsm, local: v.local, log: v.log, inherited: v.fsm.Nodes(), seen: map[string]string{},
	}
}

// watchMembers records membership changes as events and metadata, while this node leads.
func (w *memberWatch) watchMembers() {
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
			if first && reachable(m) && slices.ContainsFunc(w.inherited, isMember) {
				continue // an earlier leader has recorded that
			}
			w.memberChanged(m, known && reachableState(before), first)
		}
		first = false
		select {
		case <-changed:
		case <-w.term.ctx.Done():
			return
		}
	}
}

func reachableState(state string) bool { return state == "alive" || state == "suspect" }

func (w *memberWatch) memberChanged(m cluster.Member, wasThere, first bool) {
	switch m.State {
	case "alive":
		if !wasThere {
			clusterEvent(w.term.ctx, w.local, "node.joined", m.NodeID, m.Name, map[string]string{"rpc_addr": m.RPCAddr})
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
			clusterEvent(w.term.ctx, w.local, "node.left", m.NodeID, m.Name, nil)
		}
	}
}

func (w *memberWatch) setNodeState(m cluster.Member, state pb.NodeState) {
	set := &pb.SetNodeState{NodeId: m.NodeID, State: state}
	err := w.cluster.Apply(w.term.ctx, &pb.Command{Op: &pb.Command_SetNodeState{SetNodeState: set}})
	if err != nil && w.term.ctx.Err() == nil {
		w.log.Warn("could not record in the Raft log that a node left or returned", "peer", m.Name, "err", err)
	}
}
