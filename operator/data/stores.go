package data

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/controlplane/storenames"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// SetStoreNames implements the RPC.
func (s *Service) SetStoreNames(ctx context.Context, req *pb.SetStoreNamesRequest) (*pb.SetStoreNamesResponse, error) {
	if err := fact.ValidateAppName(req.GetApp()); err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	value, err := proto.Marshal(&pb.GetStoreNamesResponse{Stores: req.GetStores()})
	if err != nil || len(value) > storenames.MaxBytes {
		return nil, rpc.Errorf(rpc.InvalidRequest, "the names of the stores must be text of up to %d KiB", storenames.MaxBytes>>10)
	}
	w := work{
		here: func() (err error) {
			if store := s.cfg.Keys.Store(storenames.Provider, unlimited); len(value) == 0 {
				_, err = store.Delete(ctx, storenames.Bucket, req.GetApp(), nil)
			} else {
				_, err = store.Set(ctx, storenames.Bucket, req.GetApp(), value, capability.SetOptions{})
			}
			return err
		},
		there: func(ctx context.Context, next pb.DataServiceClient) error {
			_, err := next.SetStoreNames(ctx, req)
			return err
		},
	}
	if len(value) == 0 {
		w.unfounded = nothing
	}
	return &pb.SetStoreNamesResponse{}, s.serve(ctx, s.keys, w)
}

// GetStoreNames implements the RPC.
func (s *Service) GetStoreNames(ctx context.Context, req *pb.GetStoreNamesRequest) (*pb.GetStoreNamesResponse, error) {
	if err := fact.ValidateAppName(req.GetApp()); err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	resp := &pb.GetStoreNamesResponse{}
	err := s.serve(ctx, s.keys, work{
		here: func() error {
			kept, err := s.cfg.Keys.Store(storenames.Provider, unlimited).Get(ctx, storenames.Bucket, req.GetApp())
			if err != nil && capability.FromError(err).Status != capability.NotFound {
				return err
			}
			return proto.Unmarshal(kept.Value, resp)
		},
		unfounded: nothing,
		there: func(ctx context.Context, next pb.DataServiceClient) (err error) {
			resp, err = next.GetStoreNames(ctx, req)
			return err
		},
	})
	return resp, err
}
