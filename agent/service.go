package agent

import (
	"context"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// logPage is the approximate number of bytes of output in one message.
const logPage = 256 << 10

// agentService is the gRPC service for the leader and other nodes.
type agentService struct {
	pb.UnimplementedNodeAgentServiceServer

	agent *Agent
}

// StartInstance implements the RPC of that name.
func (s *agentService) StartInstance(
	ctx context.Context, req *pb.NodeAgentServiceStartInstanceRequest,
) (*pb.NodeAgentServiceStartInstanceResponse, error) {
	return s.agent.startInstances(ctx, req)
}

// StopInstance implements the RPC of that name.
func (s *agentService) StopInstance(
	ctx context.Context, req *pb.NodeAgentServiceStopInstanceRequest,
) (*pb.NodeAgentServiceStopInstanceResponse, error) {
	return s.agent.stopInstances(ctx, req)
}

// QueryInstance implements the RPC of that name.
func (s *agentService) QueryInstance(
	ctx context.Context, req *pb.NodeAgentServiceQueryInstanceRequest,
) (*pb.NodeAgentServiceQueryInstanceResponse, error) {
	if len(req.GetInstanceIds()) > 0 {
		sure, err := s.agent.vouchFor(ctx, req.GetFence(), req.GetInstanceIds())
		return &pb.NodeAgentServiceQueryInstanceResponse{Instances: sure}, err
	}
	inRun, err := s.agent.delayRuns(ctx, req)
	if err != nil {
		return nil, err
	}
	rec := s.agent.facts.get(req.GetInstanceId())
	if rec == nil {
		return nil, s.agent.self.notFound(req.GetInstanceId())
	}
	for _, now := range s.agent.usagesOf([]*pb.Instance{rec}) {
		if now.GetGeneration() == rec.GetGeneration() {
			rec = fact.WithUsage(rec, now.GetUsage())
		}
	}
	return &pb.NodeAgentServiceQueryInstanceResponse{
		Instance: rec, Preparation: s.agent.preparation(rec.GetInstanceId()), InRun: inRun,
	}, nil
}

// ListInstances implements the RPC of that name. All pages come from one snapshot.
func (s *agentService) ListInstances(
	req *pb.NodeAgentServiceListInstancesRequest, stream grpc.ServerStreamingServer[pb.NodeAgentServiceListInstancesResponse],
) error {
	a := s.agent
	if req.GetFence() != nil {
		if err := a.obey(stream.Context(), req.GetFence(), nil); err != nil {
			return err
		}
	}
	journal := a.JournalState() // before the list, which may be outdated if this says so
	seq, records := a.facts.snapshot()
	first := &pb.NodeAgentServiceListInstancesResponse{
		BootId: a.bootID, Seq: seq, Load: a.facts.load().message(), Journal: journal,
	}
	if req.GetHaveBootId() == a.bootID && req.GetHaveSeq() == seq {
		first.Unchanged = true
		return stream.Send(first)
	}
	page := first
	for _, some := range rpc.Parts(records) {
		page.Instances, page.Usages = some, a.usagesOf(some)
		if err := stream.Send(page); err != nil {
			return fmt.Errorf("send a page of instances: %w", err)
		}
		page = &pb.NodeAgentServiceListInstancesResponse{BootId: a.bootID, Seq: seq}
	}
	return nil
}

// StreamLogs implements the RPC of that name.
func (s *agentService) StreamLogs(req *pb.StreamLogsRequest, stream grpc.ServerStreamingServer[pb.StreamLogsResponse]) error {
	a := s.agent
	a.mu.Lock()
	out := a.outputs[req.GetInstanceId()]
	a.mu.Unlock()
	if out == nil {
		if a.facts.get(req.GetInstanceId()) == nil {
			return a.self.notFound(req.GetInstanceId())
		}
		return stream.Send(&pb.StreamLogsResponse{Entries: []*pb.LogEntry{
			remark("the output of this instance is no longer kept in memory; only that of the last %d to end is", a.cfg.KeepLogs),
		}})
	}
	after, matches := req.GetAfterSeq(), fact.Search(req.GetSearch())
	if tail := uint64(req.GetTail()); tail > 0 {
		after = max(after, out.beforeLast(tail, req.GetSearch()))
	}
	for going := req.GetAfterSeq() > 0; ; going = true {
		lines, oldest, more, closed := out.read(after, logPage)
		if len(lines) > 0 {
			resp := &pb.StreamLogsResponse{Entries: make([]*pb.LogEntry, 0, len(lines)+1)}
			if going && oldest > after+1 {
				resp.Entries = append(resp.Entries, remark("%d lines were dropped because they were read too slowly", oldest-after-1))
			}
			for _, l := range lines {
				if e := l.message(); matches(e.GetLine()) || l.request == req.GetSearch() {
					resp.Entries = append(resp.Entries, e)
				}
				after = l.seq
			}
			if err := stream.Send(resp); err != nil {
				return fmt.Errorf("send output: %w", err)
			}
			continue
		}
		if closed || !req.GetFollow() {
			return nil
		}
		select {
		case <-more:
		case <-stream.Context().Done():
			return context.Cause(stream.Context())
		}
	}
}

// ChangeGrants implements the RPC of that name.
func (s *agentService) ChangeGrants(ctx context.Context, req *pb.ChangeGrantsRequest) (*pb.ChangeGrantsResponse, error) {
	rec, err := s.agent.changeGrants(ctx, req)
	if err != nil {
		return nil, err
	}
	return &pb.ChangeGrantsResponse{Instance: rec}, nil
}

// SetProviders implements the RPC of that name.
func (s *agentService) SetProviders(ctx context.Context, req *pb.SetProvidersRequest) (*pb.SetProvidersResponse, error) {
	if err := s.agent.obey(ctx, req.GetFence(), nil); err != nil {
		return nil, err
	}
	return &pb.SetProvidersResponse{Failures: s.agent.cfg.Providers.Set(req)}, nil
}

// InvokeCapability implements the RPC of that name.
func (s *agentService) InvokeCapability(
	ctx context.Context, req *pb.InvokeCapabilityRequest,
) (*pb.InvokeCapabilityResponse, error) {
	return s.agent.cfg.Providers.Invoke(ctx, req)
}

// SubscribeCapability implements the RPC of that name.
func (s *agentService) SubscribeCapability(
	req *pb.SubscribeCapabilityRequest, stream grpc.ServerStreamingServer[pb.SubscribeCapabilityResponse],
) error {
	return s.agent.cfg.Providers.Subscribe(req, stream)
}

// RunSQL implements the RPC of that name.
func (s *agentService) RunSQL(stream grpc.BidiStreamingServer[pb.RunSQLRequest, pb.RunSQLResponse]) error {
	return s.agent.cfg.Providers.RunSQL(stream)
}

// ExchangeHTTP implements the RPC of that name.
func (s *agentService) ExchangeHTTP(stream grpc.BidiStreamingServer[pb.ExchangeHTTPRequest, pb.ExchangeHTTPResponse]) error {
	return s.agent.cfg.Providers.ExchangeHTTP(stream)
}

func (l logLine) message() *pb.LogEntry {
	e := &pb.LogEntry{Time: timestamppb.New(l.time), Stream: streamNames[l.stream], Line: l.line, Seq: l.seq, RequestId: l.request}
	if l.run != 0 {
		e.RunDueAt = &timestamppb.Timestamp{Seconds: l.run}
	}
	return e
}

// remark returns an entry from the agent that is only sent to one reader and not stored in the log.
func remark(format string, args ...any) *pb.LogEntry {
	return &pb.LogEntry{Time: timestamppb.Now(), Stream: streamNames[streamAgent], Line: fmt.Appendf(nil, format, args...)}
}
