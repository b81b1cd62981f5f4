package data

import (
	"context"
	"errors"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/controlplane/restorer"
	"github.com/wasmatrix/wasmatrix/operator/data/migrate"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// PlanMigrations implements the RPC. Viewers learn only which of their own names have run, and
// which of the tables that they name have rows.
func (s *Service) PlanMigrations(ctx context.Context, req *pb.PlanMigrationsRequest) (*pb.PlanMigrationsResponse, error) {
	resp := &pb.PlanMigrationsResponse{}
	err := s.migrating(ctx, req, func(run migrate.Run) (err error) {
		resp, err = migrate.Plan(run, req)
		return err
	}, func(ctx context.Context, next pb.DataServiceClient) (err error) {
		resp, err = next.PlanMigrations(ctx, req)
		return err
	})
	return resp, err
}

// ApplyMigration implements the RPC.
func (s *Service) ApplyMigration(ctx context.Context, req *pb.ApplyMigrationRequest) (*pb.ApplyMigrationResponse, error) {
	if req.GetMigration().GetName() == "" || req.GetMigration().GetChecksum() == "" {
		return nil, rpc.Errorf(rpc.InvalidRequest, "a migration needs a name and a checksum")
	}
	resp := &pb.ApplyMigrationResponse{}
	err := s.migrating(ctx, req, func(run migrate.Run) (err error) {
		if err := s.checkNotRestoring(ctx, req.GetDatabase()); err != nil {
			return err
		}
		resp, err = apply(run, req)
		return err
	}, func(ctx context.Context, next pb.DataServiceClient) (err error) {
		resp, err = next.ApplyMigration(ctx, req)
		return err
	})
	return resp, err
}

// TryMigration is like [Service.ApplyMigration], on the overlay of a trial.
func TryMigration(
	ctx context.Context, overlay capability.Directory, req *pb.ApplyMigrationRequest,
) (*pb.ApplyMigrationResponse, error) {
	if err := validNames(req); err != nil {
		return nil, err
	}
	db, err := openDatabase(ctx, overlay, req)
	if err != nil {
		return nil, err
	}
	defer db.Close() // rolls back what is not committed
	return apply(db.migrations(ctx), req)
}

// apply runs a migration. If that itself is at fault, the response has the error.
func apply(run migrate.Run, req *pb.ApplyMigrationRequest) (*pb.ApplyMigrationResponse, error) {
	notes, err := migrate.Apply(run, req)
	if failed, ok := errors.AsType[*migrate.Failure](err); ok {
		return &pb.ApplyMigrationResponse{Error: strings.ToValidUTF8(failed.Message, "\uFFFD"), Line: failed.Line}, nil
	}
	return &pb.ApplyMigrationResponse{Notes: notes}, err
}

func (db *database) migrations(ctx context.Context) migrate.Run {
	return func(statement capability.Statement) (capability.Result, error) { return db.Run(ctx, db.id, statement) }
}

// checkNotRestoring returns an error while the app that a database is named after is restored.
func (s *Service) checkNotRestoring(ctx context.Context, database string) error {
	app, _, _ := strings.Cut(database, ".")
	r := s.cfg.ActiveRestore(app)
	if r == nil || r.GetSource() != "" {
		return nil
	}
	if s.checkFence(ctx, restorer.FenceOf(r)) != nil { // this node's copy may be behind
		return rpc.Errorf(rpc.NoLeader, "node %s can't tell yet whether the restore of %s has ended; try again", s.cfg.NodeName, app)
	}
	return rpc.Errorf(rpc.InvalidRequest, "%s is restoring %s", r.GetStartedBy(), app)
}

// SettleMigrations implements the RPC.
func (s *Service) SettleMigrations(ctx context.Context, req *pb.SettleMigrationsRequest) (*pb.SettleMigrationsResponse, error) {
	err := s.migrating(ctx, req, migrate.Settle, func(ctx context.Context, next pb.DataServiceClient) error {
		_, err := next.SettleMigrations(ctx, req)
		return err
	})
	return &pb.SettleMigrationsResponse{}, err
}

// migrating serves a call about migrations on the leader of the databases, so that a transaction
// has no round trips while the app's own writes wait for it.
func (s *Service) migrating(
	ctx context.Context, req named, here func(migrate.Run) error, there func(context.Context, pb.DataServiceClient) error,
) error {
	if err := validNames(req); err != nil {
		return err
	}
	switch p, err := s.provider(ctx, req.GetProviderId()); {
	case err != nil:
		return err
	case !p.GetReplicated():
		return rpc.Errorf(rpc.InvalidRequest, "migrations work only with the cluster's own databases, but provider %q is a server "+
			"outside of it; run that server's tool in a component with release-step: true", req.GetProviderId())
	}
	return s.serve(ctx, s.databases, work{there: there, here: func() error {
		db, err := s.open(ctx, req)
		if err != nil {
			return err
		}
		defer db.Close() // rolls back what is not committed
		err = here(db.migrations(ctx))
		if refused, ok := errors.AsType[*migrate.Failure](err); ok {
			return rpc.Errorf(rpc.InvalidRequest, "%w", refused)
		}
		if e := capability.FromError(err); e != nil && e.Status == capability.Timeout { // the next call finds out what happened
			return rpc.Errorf(rpc.NoLeader, "%w", err)
		}
		return err
	}})
}
