package operator

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// appsBytes is the size after which a response gets no further app.
const appsBytes = 4 << 20

// ExportApps implements the RPC.
func (s *Service) ExportApps(ctx context.Context, req *pb.ExportAppsRequest) (*pb.ExportAppsResponse, error) {
	if err := s.leading(); err != nil {
		return nil, err
	}
	if err := s.cluster.Barrier(ctx); err != nil {
		return nil, err
	}
	resp, size := &pb.ExportAppsResponse{}, 0
	for _, app := range s.fsm.Apps() {
		if app.GetName() > req.GetAfter() && size < appsBytes {
			resp.Apps, size = append(resp.Apps, app), size+proto.Size(app)
		}
	}
	return resp, nil
}

// ExportModule implements the RPC. It asks this node first, then the voters, and then the others.
func (s *Service) ExportModule(req *pb.ExportModuleRequest, to grpc.ServerStreamingServer[pb.ExportModuleResponse]) error {
	rank := func(m cluster.Member) int { return slices.Index([]bool{m.NodeID == s.cfg.NodeID, m.Voter, true}, true) }
	var failure error
	for _, m := range slices.SortedFunc(maps.Values(s.byID()), func(a, b cluster.Member) int { return rank(a) - rank(b) }) {
		if m.State != "alive" && m.State != "suspect" || slices.Contains(req.GetExceptNodeIds(), m.NodeID) {
			continue
		}
		began, err := s.relayModule(m, req, to)
		if began {
			return err
		}
		if rpc.CodeOf(err) != rpc.ModuleNotFound {
			failure = err
		}
	}
	return cmp.Or[error](failure, rpc.Errorf(rpc.ModuleNotFound, "no reachable node has a sound copy of it"))
}

// relayModule sends on a node's copy of a module, and reports whether it has sent anything.
func (s *Service) relayModule(
	m cluster.Member, req *pb.ExportModuleRequest, to grpc.ServerStreamingServer[pb.ExportModuleResponse],
) (began bool, _ error) {
	conn := s.peers.Conn(m.NodeID, m.RPCAddr)
	from, err := pb.NewModuleServiceClient(conn).FetchModule(to.Context(),
		&pb.FetchModuleRequest{ModuleHash: req.GetModuleHash(), AcceptsCompressed: req.GetAcceptsCompressed()})
	for err == nil {
		var piece *pb.FetchModuleResponse
		if piece, err = from.Recv(); errors.Is(err, io.EOF) {
			return true, nil
		} else if err == nil {
			began = true
			err = to.Send(&pb.ExportModuleResponse{NodeId: m.NodeID, Chunk: piece.GetChunk(), Compressed: piece.GetCompressed()})
		}
	}
	return began, err
}
