package operator

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// RemoveNode implements the RPC.
func (s *Service) RemoveNode(ctx context.Context, req *pb.RemoveNodeRequest) (*pb.RemoveNodeResponse, error) {
	if err := s.leading(); err != nil {
		return nil, err
	}
	m, err := s.resolve(req.GetNode())
	if err != nil {
		return nil, err
	}
	holders := s.holders()
	answered := s.askHolders(ctx, holders)
	if err := checkRemoval(m, holders, answered, s.cluster.Members()); err != nil {
		return nil, err
	}
	if err := s.cluster.CheckSuccessor(m.NodeID); err != nil {
		return nil, refuse("no node can take the vote of node %s: %s; enlarge that disk, add a larger host, or remove that node first",
			m.Name, err.Error())
	}
	if _, asked := answered[m.NodeID]; asked && answered[m.NodeID] == nil { // gossip will notice it soon
		m.State = "dead"
	}
	if m.Self {
		if err := s.cluster.HandOver(ctx); err != nil {
			return nil, fmt.Errorf("hand the leadership of node %s over: %w", m.Name, err)
		}
		return nil, rpc.Errorf(rpc.NoLeader, "node %s has handed its leadership over; try again, the new leader will answer", m.Name)
	}
	for _, step := range []func(context.Context, cluster.Member) error{
		s.moveInstances,
		func(ctx context.Context, m cluster.Member) error { return s.cluster.Remove(ctx, m.NodeID) },
		s.awaitData,
		s.awaitBlobs,
		s.shutOut,
	} {
		if err := step(ctx, m); err != nil {
			return nil, err
		}
	}
	resp := &pb.RemoveNodeResponse{NodeId: m.NodeID, Name: m.Name}
	for _, voter := range s.members(s.cluster.Voters()) {
		resp.Voters = append(resp.Voters, voter.Name)
	}
	return resp, nil
}

// checkRemoval returns an error if the cluster couldn't go on without a node.
func checkRemoval(m cluster.Member, holders []cluster.Member, answered states, members []cluster.Member) error {
	if !slices.ContainsFunc(members, func(other cluster.Member) bool {
		return other.NodeID != m.NodeID && other.State == "alive" && !other.AgentOnly
	}) {
		return refuse("no other live node could take the data of node %s: add a host first", m.Name)
	}
	for _, other := range holders {
		if m.Voter && answered[m.NodeID] != nil && other.Voter && answered[other.NodeID] == nil {
			return refuse("voter %s is missing, so the cluster needs node %s: start or remove %[1]s first", other.Name, m.Name)
		}
	}
	return nil
}

// moveInstances drains a live node. The leader moves the instances of a dead one by itself.
func (s *Service) moveInstances(ctx context.Context, m cluster.Member) error {
	if _, registered := s.fsm.Node(m.NodeID); !registered {
		return nil
	}
	if m.State != "alive" {
		return s.cluster.Apply(ctx, &pb.Command{Op: &pb.Command_GiveUpNode{GiveUpNode: &pb.GiveUpNode{NodeId: m.NodeID}}})
	}
	resp, err := s.cfg.Drain(ctx, &pb.DrainNodeRequest{Node: m.NodeID})
	if err != nil {
		return err
	}
	if left := resp.GetUnmoved(); len(left) > 0 {
		return refuse("node %s is drained but not removed, because %d instances could not be moved; stop them, and try again. %s: %s",
			m.Name, len(left), left[0].GetInstanceId(), left[0].GetMessage())
	}
	return nil
}

// awaitData waits until a node votes in no group, and the others have settled.
func (s *Service) awaitData(ctx context.Context, m cluster.Member) error {
	for {
		if err := s.leading(); err != nil {
			return err
		}
		t := tally{Groups: s.groups(), Holders: s.holders()}
		t.Now = s.askHolders(ctx, t.Holders)
		waiting := t.needs(m.NodeID)
		if waiting == "" {
			return nil
		}
		if !retry.Pause(ctx, censusSoon) {
			return rpc.Errorf(rpc.Timeout, "the %s have not moved off node %s yet: %w", waiting, m.Name, ctx.Err())
		}
	}
}

// needs returns a group whose voters are not yet the odd number of holders without a node, or "".
func (t tally) needs(nodeID string) string {
	var voters []string
	for _, m := range t.Holders {
		if m.NodeID == nodeID {
			return t.Groups[0].Name
		}
		if m.Voter {
			voters = append(voters, m.NodeID)
		}
	}
	slices.Sort(voters)
	for _, g := range t.Groups {
		id, newest := t.Now.newest(g.Name)
		settled := newest.GetLeaderId() == id && slices.Equal(slices.Sorted(slices.Values(newest.GetVoterIds())), voters)
		if !settled || len(voters)%2 == 0 {
			return g.Name
		}
	}
	return ""
}

// shutOut ends a node's membership. If the node still runs, it exits.
func (s *Service) shutOut(ctx context.Context, m cluster.Member) error {
	key := raftfsm.SettingRemoved(m.NodeID)
	if s.fsm.Setting(key) == raftfsm.Removed {
		return nil
	}
	if _, registered := s.fsm.Node(m.NodeID); registered && m.State == "alive" {
		left := &pb.SetNodeState{NodeId: m.NodeID, State: pb.NodeState_NODE_STATE_LEFT}
		if err := s.cluster.Apply(ctx, &pb.Command{Op: &pb.Command_SetNodeState{SetNodeState: left}}); err != nil {
			return err
		}
	}
	if m.State == "alive" {
		s.closeIngress(ctx, m)
	}
	if caller, _ := rpc.CallerOf(ctx); caller.Node != nil && caller.Node.ID == m.NodeID {
		select { // the answer must still pass through that node
		case s.revokeSoon <- m.NodeID:
		case <-ctx.Done():
			return ctx.Err()
		}
	} else if err := s.revoke(ctx, m.NodeID); err != nil {
		return err
	}
	if err := s.cluster.Apply(ctx, raftfsm.PutSetting(key, raftfsm.Removed)); err != nil {
		return err
	}
	s.cfg.Event(&pb.Event{Type: "node.removed", NodeId: m.NodeID, Name: m.Name})
	return nil
}

// closeIngressWithin exceeds the time that a node gives its last requests.
const closeIngressWithin = 10 * time.Second

// closeIngress ends the requests that a node passes on. It needs some seconds to notice that it is
// revoked, and would fail them meanwhile.
func (s *Service) closeIngress(ctx context.Context, m cluster.Member) {
	ctx, cancel := context.WithTimeout(ctx, closeIngressWithin)
	defer cancel()
	ingress := pb.NewIngressServiceClient(s.peers.Conn(m.NodeID, m.RPCAddr))
	if _, err := ingress.CloseIngress(ctx, &pb.CloseIngressRequest{NodeId: m.NodeID}); err != nil {
		s.cfg.Log.InfoContext(ctx, "a removed node may take requests until it exits", "peer", m.Name, "err", err)
	}
}

func (s *Service) revoke(ctx context.Context, nodeID string) error {
	if s.cfg.Access == nil {
		return nil
	}
	_, err := s.cfg.Access.RevokeNode(ctx, &pb.RevokeNodeRequest{Node: nodeID})
	return err
}

// keepRevoking revokes the nodes that have asked for their own removal, after they have got the
// answer.
func (s *Service) keepRevoking(ctx context.Context) {
	for {
		select {
		case nodeID := <-s.revokeSoon:
			retry.Pause(ctx, time.Second)
			if err := s.revoke(ctx, nodeID); err != nil {
				s.cfg.Log.WarnContext(ctx, "could not revoke a removed node; run `wasmatrix node revoke`", "peer_id", nodeID, "err", err)
			}
		case <-ctx.Done():
			return
		}
	}
}
