package data

import (
	"context"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// ListLostContents implements the RPC.
func (s *Service) ListLostContents(req *pb.ListLostContentsRequest, stream pb.DataService_ListLostContentsServer) error {
	return s.serve(stream.Context(), s.keys, work{
		here: func() error {
			return s.cfg.History.EachLost(stream.Context(), func(b *pb.SavedBlob) error {
				return stream.Send(&pb.ListLostContentsResponse{Blob: b})
			})
		},
		unfounded: nothing,
		there: func(ctx context.Context, next pb.DataServiceClient) error {
			from, err := next.ListLostContents(ctx, req)
			if err != nil {
				return err
			}
			return relay(from, stream)
		},
	})
}

// RepairContent implements the RPC.
func (s *Service) RepairContent(stream pb.DataService_RepairContentServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	err = s.serve(stream.Context(), s.keys, work{
		here: func() error {
			return s.cfg.History.Repair(stream.Context(), first.GetBlob(), &repairBody{stream, first.GetData()})
		},
		unfounded: nothing,
		there: func(ctx context.Context, next pb.DataServiceClient) error {
			_, err := passUpload(ctx, next.RepairContent, first, stream)
			return err
		},
	})
	if err != nil {
		return err
	}
	return stream.SendAndClose(&pb.RepairContentResponse{})
}

// repairBody is the content in the requests of RepairContent.
type repairBody struct {
	stream pb.DataService_RepairContentServer
	rest   []byte
}

func (b *repairBody) Read(p []byte) (int, error) {
	for len(b.rest) == 0 {
		req, err := b.stream.Recv()
		if err != nil {
			return 0, err
		}
		b.rest = req.GetData()
	}
	n := copy(p, b.rest)
	b.rest = b.rest[n:]
	return n, nil
}
