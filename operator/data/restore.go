package data

import (
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// clockSlack is how far the caller's clock may be ahead.
const clockSlack = 5 * time.Second

// RestoreDatabase implements the RPC.
func (s *Service) RestoreDatabase(ctx context.Context, req *pb.RestoreDatabaseRequest) (*pb.RestoreDatabaseResponse, error) {
	if err := validNames(req); err != nil {
		return nil, err
	}
	if err := fromGroup(capability.ValidateDatabase(req.GetTarget())); err != nil {
		return nil, err
	}
	if len(req.GetOwner()) > maxOwner {
		return nil, rpc.Errorf(rpc.InvalidRequest, "owner %.80q: want the name of an app or instance", req.GetOwner())
	}
	if !req.GetAt().IsValid() {
		return nil, rpc.Errorf(rpc.InvalidRequest, "the time to restore to is missing or invalid")
	}
	resp := &pb.RestoreDatabaseResponse{}
	err := s.serve(ctx, s.databases, work{
		here: func() (err error) {
			resp, err = s.restore(ctx, req)
			return err
		},
		unfounded: func() error {
			return rpc.Errorf(rpc.InvalidRequest, "this cluster has never had a database; use --from with a snapshot or a backup")
		},
		there: func(ctx context.Context, next pb.DataServiceClient) (err error) {
			resp, err = next.RestoreDatabase(ctx, req)
			return err
		},
	})
	return resp, err
}

func (s *Service) restore(ctx context.Context, req *pb.RestoreDatabaseRequest) (*pb.RestoreDatabaseResponse, error) {
	at := req.GetAt().AsTime()
	if err := s.checkPast(at); err != nil {
		return nil, err
	}
	quota, err := s.quota(ctx, req.GetProviderId(), req.GetTarget())
	if err != nil {
		return nil, err
	}
	resp, err := s.cfg.Databases.Restore(ctx, req, quota, func() error { return s.checkFence(ctx, req.GetFence()) })
	if err == nil && !resp.GetKept() && req.GetFence() == nil { // the leader reports the restore of an app
		s.cfg.Log.WarnContext(ctx, "an operator restored a database", "provider", req.GetProviderId(), "database", req.GetTarget(),
			"taken_at", at)
	}
	return resp, err
}

func (s *Service) checkPast(at time.Time) error {
	if now := s.cfg.Databases.Time().UTC(); at.After(now.Add(clockSlack)) {
		return rpc.Errorf(rpc.InvalidRequest, "%s is in the future: it is %s on node %s; check the time zone",
			at.Format(time.RFC3339), now.Format(time.RFC3339), s.cfg.NodeName)
	}
	return nil
}
