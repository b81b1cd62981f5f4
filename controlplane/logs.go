package controlplane

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/scope"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// FollowLogs streams the output of an instance from the agent that runs it. If its node was lost,
// another node may still have output: the one where it ran before, or the lost one after its
// return.
func (s *Server) FollowLogs(req *pb.FollowLogsRequest, stream pb.ControlPlaneService_FollowLogsServer) error {
	ctx := stream.Context()
	// through this node's own server, which forwards to the leader
	self := s.Peers.Conn(s.cfg.NodeID, s.cfg.RPCAddr)
	asked := &pb.QueryInstanceRequest{Ref: req.GetRef()}
	found, err := pb.NewControlPlaneServiceClient(self).QueryInstance(rpc.AcceptCopy(ctx), asked)
	if err != nil {
		return err
	}
	i := found.GetInstance()
	if err := cmp.Or(scope.Of(ctx).CheckInstance(i), checkLogReader(ctx, i.GetNodeId())); err != nil {
		return err
	}
	if i.GetNodeId() == "" {
		m, ok := s.keeperOf(ctx, i.GetInstanceId())
		if !ok {
			return rpc.Errorf(rpc.CommunicationFailure, "the output of instance %s is lost: %s", i.GetInstanceId(), i.GetLastError())
		}
		note := &pb.LogEntry{
			Time: timestamppb.Now(), Stream: "wasmatrix",
			Line: fmt.Appendf(nil, "%s; node %s still has this output:", i.GetLastError(), m.Name),
		}
		if err := stream.Send(&pb.FollowLogsResponse{Entries: []*pb.LogEntry{note}}); err != nil {
			return err
		}
		return s.passLogs(m, i, req, stream)
	}
	m, ok := s.Member(i.GetNodeId())
	if !ok || !view.Reachable(m) || i.GetSilentFor() != nil {
		return rpc.Errorf(rpc.CommunicationFailure,
			"the output of instance %s is on node %s, which can't be reached; try again when the node is back",
			i.GetInstanceId(), i.GetNodeName())
	}
	return s.passLogs(m, i, req, stream)
}

// checkLogReader returns an error if a node with the role agent asks for the logs of another node.
func checkLogReader(ctx context.Context, nodeID string) error {
	if rpc.OnlyNode(ctx, nodeID) != nil {
		return rpc.Errorf(rpc.PermissionDenied, "a node with role agent may read only its own logs; use `wasmatrix login` or --token")
	}
	return nil
}

// passLogs passes on the output of an instance from a node, until the cluster loses that node.
func (s *Server) passLogs(
	m cluster.Member, i *pb.Instance, req *pb.FollowLogsRequest, stream pb.ControlPlaneService_FollowLogsServer,
) error {
	agent := s.Agent(m)
	ctx, done := s.WhileReachable(stream.Context(), m)
	defer done()
	logs, err := agent.StreamLogs(ctx, &pb.StreamLogsRequest{
		InstanceId: i.GetInstanceId(), Follow: req.GetFollow(), Tail: req.GetTail(), Search: req.GetSearch(),
	})
	if err != nil {
		return err
	}
	for {
		some, err := logs.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if cause := context.Cause(ctx); err != nil && stream.Context().Err() == nil && cause != nil {
			return cause
		}
		if err != nil {
			return err
		}
		if err := stream.Send(&pb.FollowLogsResponse{Entries: some.GetEntries()}); err != nil {
			return err
		}
	}
}

// keeperOf returns the node with the latest output of an instance that no node runs.
func (s *Server) keeperOf(ctx context.Context, instanceID string) (keeper cluster.Member, found bool) {
	ctx, cancel := context.WithTimeout(ctx, view.SendTimeout)
	defer cancel()
	var (
		g      errgroup.Group
		mu     sync.Mutex // guards latest and the results
		latest time.Time
	)
	g.SetLimit(view.SendAtOnce)
	for _, m := range s.Cluster.Members() {
		if !view.Reachable(m) {
			continue
		}
		g.Go(func() error {
			at, err := s.lastOutput(ctx, m, instanceID)
			if err != nil {
				if rpc.CodeOf(err) != rpc.InstanceNotFound {
					s.cfg.Log.DebugContext(ctx, "could not ask a node for the output of a lost instance", "peer", m.Name, "err", err)
				}
				return nil
			}
			mu.Lock()
			defer mu.Unlock()
			if at.After(latest) {
				keeper, found, latest = m, true, at
			}
			return nil
		})
	}
	_ = g.Wait() // errors are logged
	return keeper, found
}

// lastOutput returns when an instance has written the last line that a node has, or a zero time.
func (s *Server) lastOutput(ctx context.Context, m cluster.Member, instanceID string) (at time.Time, err error) {
	agent := s.Agent(m)
	for some, err := range rpc.Messages(agent.StreamLogs(ctx, &pb.StreamLogsRequest{InstanceId: instanceID, Tail: 1})) {
		if err != nil {
			return at, err
		}
		for _, e := range some.GetEntries() {
			if e.GetSeq() > 0 { // 0 is for remarks, such as that the output is gone
				at = e.GetTime().AsTime()
			}
		}
	}
	return at, nil
}
