package data

import (
	"context"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	keys "github.com/wasmatrix/wasmatrix/store/kv/replica"
)

// A snapshot takes minutes, and reads everything from the history as it was at its beginning.

// export is [Keys.Export] for a time; nil for now.
func (s *Service) export(
	ctx context.Context, at *timestamppb.Timestamp, each func(providerID, bucket, key string, value []byte, expires time.Time) error,
) error {
	if at == nil {
		return s.cfg.Keys.Export(ctx, each)
	}
	view, err := s.cfg.History.View(ctx)
	if err != nil {
		return rpc.Errorf(rpc.NoLeader, "read the keys: %w", err)
	}
	defer view.Close()
	return view.AllAt(ctx, at.AsTime(), func(k keys.Key) error {
		var expires time.Time
		if k.Expires != 0 {
			if expires = time.Unix(0, k.Expires); time.Now().After(expires) {
				return nil
			}
		}
		return each(k.Provider, k.Bucket, k.Name, k.Value, expires)
	})
}

// DumpBlob implements the RPC.
func (s *Service) DumpBlob(req *pb.DumpBlobRequest, stream grpc.ServerStreamingServer[pb.DumpBlobResponse]) error {
	return s.serve(stream.Context(), s.keys, work{
		here: func() error {
			content, err := s.cfg.History.Content(stream.Context(), req.GetBlob())
			if err != nil {
				return err
			}
			defer content.Close()
			for left := req.GetBlob().GetSizeBytes(); left > 0 && err == nil; left -= pieceBytes {
				piece := make([]byte, min(left, pieceBytes)) // gRPC may still read the previous one
				if _, err = io.ReadFull(content, piece); err == nil {
					err = stream.Send(&pb.DumpBlobResponse{Data: piece})
				}
			}
			return err
		},
		there: func(ctx context.Context, next pb.DataServiceClient) error {
			from, err := next.DumpBlob(ctx, req)
			if err != nil {
				return err
			}
			return relay(from, stream)
		},
	})
}
