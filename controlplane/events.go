package controlplane

import (
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Events returns the events that this node has received. Only voters receive those of other nodes.
func (s *Server) Events() *view.EventLog { return s.EventLog }

// asked reports whether an event matches the instance and node that a request names.
func asked(req *pb.WatchEventsRequest, e *pb.Event) bool {
	return (req.GetInstanceId() == "" || req.GetInstanceId() == e.GetInstanceId()) &&
		(req.GetNodeId() == "" || req.GetNodeId() == e.GetNodeId())
}

// WatchEvents streams past events sorted by time and, with follow, new ones as they arrive.
func (s *Server) WatchEvents(req *pb.WatchEventsRequest, stream pb.ControlPlaneService_WatchEventsServer) error {
	from, err := s.source(stream.Context())
	if err != nil {
		return err
	}
	if from.Copy != nil {
		if err := stream.Send(&pb.WatchEventsResponse{Copy: from.Copy}); err != nil {
			return err
		}
	}
	since := time.Time{}
	if req.GetSince() != nil {
		since = req.GetSince().AsTime()
	}
	position := 0
	for first := true; ; first = false {
		events, next, changed := s.EventLog.After(position)
		position = next
		events = slices.DeleteFunc(events, func(e *pb.Event) bool { return !asked(req, e) || !e.GetTime().AsTime().After(since) })
		if first { // events of different agents arrive interleaved
			slices.SortStableFunc(events, func(a, b *pb.Event) int { return a.GetTime().AsTime().Compare(b.GetTime().AsTime()) })
			since = time.Time{} // late events are new to the caller, whatever their time
		}
		for _, part := range rpc.Parts(events) {
			if len(part) == 0 {
				break
			}
			if err := stream.Send(&pb.WatchEventsResponse{Events: part}); err != nil {
				return err
			}
		}
		if !req.GetFollow() {
			return nil
		}
		select {
		case <-changed:
		case <-stream.Context().Done():
			return stream.Context().Err()
		case <-from.Over:
			return s.NotLeading()
		}
	}
}
