package nodes

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Otherwise it would get no instances until it registers again, which takes up to 45 s.
func TestNodeThatRegistersBeforeGossipAnnouncesItIsActive(t *testing.T) {
	s, l, c := leads(t)
	rig.SurroundingsOf(s.View).Cluster = rig.LocalLog{Cluster: c, FSM: s.FSM}
	m := c.Nodes[1]
	m.State = "left" // gossip is late: the node has registered again
	l.members.memberChanged(m, true, false)
	m.State = "alive"
	l.members.memberChanged(m, false, false)
	if n, _ := s.FSM.Node(m.NodeID); n.GetState() != pb.NodeState_NODE_STATE_ACTIVE {
		t.Errorf("the node is %s", n.GetState())
	}
}
