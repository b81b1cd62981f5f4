package raftfsm

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func (f *FSM) found(clusterID string) error {
	switch {
	case clusterID == "":
		return errors.New("cluster id is required")
	case f.clusterID != "" && f.clusterID != clusterID:
		return &ForeignClusterError{Ours: f.clusterID, Theirs: clusterID}
	}
	f.clusterID = clusterID
	return nil
}

// putNode stores a node's description of itself. The cluster decides about its state: a node that
// had left or was lost becomes active again. The epoch is never lowered, but a higher one from the
// node is accepted, because a newly founded quorum may not know it.
func (f *FSM) putNode(node *pb.Node) error {
	if node.GetNodeId() == "" || node.GetName() == "" {
		return errors.New("node id and name are required")
	}
	if err := f.takeName(node); err != nil {
		return err
	}
	stored := proto.CloneOf(node)
	stored.LostBootId, stored.LostSeq, stored.GivenUp, stored.State = "", 0, false, pb.NodeState_NODE_STATE_ACTIVE
	stored.LostAt = nil
	if known := f.nodes[node.GetNodeId()]; known != nil {
		if known.GetEpoch() >= stored.GetEpoch() {
			stored.Epoch, stored.LostBootId, stored.LostSeq = known.GetEpoch(), known.GetLostBootId(), known.GetLostSeq()
			stored.LostAt = known.GetLostAt()
		}
		if known.GetState() == pb.NodeState_NODE_STATE_DRAINING {
			stored.State = known.GetState()
		}
	}
	f.nodes[node.GetNodeId()] = stored
	return nil
}

// takeName returns an error if another node has this node's name. A node loses its name when it
// leaves, or when another one takes it after a loss: a host without its disk returns with a new id.
// The lost node stays in the metadata, because voters learn from its epoch that its instances run
// elsewhere.
func (f *FSM) takeName(node *pb.Node) error {
	var lost []*pb.Node
	for id, other := range f.nodes {
		if other.GetName() != node.GetName() || id == node.GetNodeId() {
			continue
		}
		switch other.GetState() {
		case pb.NodeState_NODE_STATE_LEFT:
		case pb.NodeState_NODE_STATE_LOST:
			lost = append(lost, other)
		default:
			return &NameTakenError{Name: node.GetName(), NodeID: id, Addr: other.GetRpcAddr()}
		}
	}
	for _, other := range lost {
		replaced := proto.CloneOf(other)
		replaced.State = pb.NodeState_NODE_STATE_LEFT
		f.nodes[other.GetNodeId()] = replaced
	}
	return nil
}

func (f *FSM) setNodeState(op *pb.SetNodeState) error {
	node, err := f.node(op.GetNodeId())
	if err != nil {
		return err
	}
	switch op.GetState() {
	case pb.NodeState_NODE_STATE_ACTIVE, pb.NodeState_NODE_STATE_DRAINING:
		if err := f.takeName(node); err != nil {
			return err
		}
	case pb.NodeState_NODE_STATE_LEFT:
	default:
		return fmt.Errorf("unknown node state %d", op.GetState())
	}
	changed := proto.CloneOf(node)
	changed.State = op.GetState()
	f.nodes[op.GetNodeId()] = changed
	return nil
}

func (f *FSM) raiseEpoch(op *pb.RaiseNodeEpoch) error {
	node, err := f.node(op.GetNodeId())
	if err != nil {
		return err
	}
	if node.GetEpoch() != op.GetFromEpoch() { // the command is a duplicate
		return nil
	}
	changed := proto.CloneOf(node)
	changed.Epoch++
	changed.LostBootId, changed.LostSeq, changed.LostAt = op.GetBootId(), op.GetSeq(), op.GetAt()
	changed.State, changed.GivenUp = pb.NodeState_NODE_STATE_LOST, false
	f.nodes[op.GetNodeId()] = changed
	return nil
}

func (f *FSM) node(id string) (*pb.Node, error) {
	if node := f.nodes[id]; node != nil {
		return node, nil
	}
	return nil, fmt.Errorf("node %q is not in the metadata", id)
}

func (f *FSM) putProvider(p *pb.Provider) error {
	if p.GetProviderId() == "" || p.GetProviderType() == "" {
		return errors.New("provider id and type are required")
	}
	f.providers[p.GetProviderId()] = proto.CloneOf(p)
	return nil
}

// ErrOutdated is returned when somebody else has changed the security settings in the meantime.
var ErrOutdated = errors.New("the security settings have changed in the meantime; try again")

func (f *FSM) putSecurity(s *pb.Security) error {
	if s.GetVersion() != f.security.GetVersion()+1 {
		return ErrOutdated
	}
	f.security = s
	return nil
}

func (f *FSM) putSetting(key, value string) error {
	if key == "" {
		return errors.New("setting key is required")
	}
	f.setLocked(key, value)
	return nil
}
