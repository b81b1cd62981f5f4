package operator

import (
	"context"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// cpuMost limits the duration of a CPU profile, which slows the node down a little.
	cpuMost = time.Minute
	// debugPiece is the maximum number of bytes of a file in one message.
	debugPiece = 256 << 10
)

// Source is a file that each node adds to a bug report.
type Source struct {
	File string
	// Write writes the file. It includes the input and output of guests only if guestData is set.
	Write func(ctx context.Context, w io.Writer, guestData bool) error
	// GuestData marks a file that consists only of such data.
	GuestData bool
}

// CollectDebug implements the RPC.
func (s *Service) CollectDebug(req *pb.CollectDebugRequest, stream grpc.ServerStreamingServer[pb.CollectDebugResponse]) error {
	other, err := s.other(req.GetNode())
	if err != nil {
		return err
	}
	if other != nil {
		return s.relayDebug(req, *other, stream)
	}
	cpuFor := req.GetCpuFor().AsDuration()
	if cpuFor < 0 || cpuFor > cpuMost {
		return rpc.Errorf(rpc.InvalidRequest, "CPU profile of %s: the maximum is %s", cpuFor, cpuMost)
	}
	if !s.collecting.TryLock() {
		return rpc.Errorf(rpc.ResourceExhausted,
			"node %s is already collecting debug data; try again when that is done", s.cfg.NodeName)
	}
	defer s.collecting.Unlock()
	s.cfg.Log.InfoContext(stream.Context(), "collecting debug data", "duration", cpuFor)
	sources := append(s.ownSources(), s.cfg.Sources...)
	if cpuFor > 0 {
		sources = append(sources, cpuProfile(cpuFor)) // last, because it affects the other files
	}
	for _, source := range sources {
		if source.GuestData && !req.GetWithGuestData() {
			continue
		}
		pieces := &pieceWriter{service: s, stream: stream, file: source.File}
		err := source.Write(stream.Context(), pieces, req.GetWithGuestData())
		if pieces.broken != nil {
			return fmt.Errorf("send %s: %w", source.File, pieces.broken)
		}
		if err := pieces.end(err); err != nil {
			return fmt.Errorf("send %s: %w", source.File, err)
		}
	}
	return nil
}

// relayDebug relays the debug data of another node.
func (s *Service) relayDebug(
	req *pb.CollectDebugRequest, other cluster.Member, stream grpc.ServerStreamingServer[pb.CollectDebugResponse],
) error {
	c := s.client(other.NodeID, other.RPCAddr)
	local := &pb.CollectDebugRequest{CpuFor: req.GetCpuFor(), WithGuestData: req.GetWithGuestData()}
	for resp, err := range rpc.Messages(c.CollectDebug(stream.Context(), local)) {
		if err != nil {
			return err
		}
		if err := stream.Send(resp); err != nil {
			return err
		}
	}
	return nil
}

// pieceWriter sends a file in pieces.
type pieceWriter struct {
	service *Service
	stream  grpc.ServerStreamingServer[pb.CollectDebugResponse]
	file    string
	waiting []byte
	broken  error // the error that ended the stream
}

// Write implements io.Writer.
func (p *pieceWriter) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0 && p.broken == nil; {
		n := min(len(rest), debugPiece-len(p.waiting))
		p.waiting, rest = append(p.waiting, rest[:n]...), rest[n:]
		if len(p.waiting) == debugPiece {
			p.broken = p.send("")
		}
	}
	return len(b), p.broken
}

// end sends the rest of the file and the error, if any.
func (p *pieceWriter) end(err error) error {
	if err != nil {
		return p.send(err.Error())
	}
	return p.send("")
}

func (p *pieceWriter) send(trouble string) error {
	err := p.stream.Send(&pb.CollectDebugResponse{
		NodeId: p.service.cfg.NodeID, NodeName: p.service.cfg.NodeName, File: p.file, Data: p.waiting, Error: trouble,
	})
	p.waiting = nil // gRPC may still read the sent buffer
	return err
}
