package controlplane

import (
	"context"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// CheckRestoreFence returns an error unless this node leads, and a fence names the present attempt
// of a restore in progress.
func (s *Server) CheckRestoreFence(ctx context.Context, f *pb.RestoreFence) error {
	l, err := s.leading()
	if err != nil {
		return err
	}
	if err := l.LeadsStill(ctx); err != nil {
		return err
	}
	if r := s.FSM.ActiveRestore(f.GetApp()); r == nil || r.GetRestoreId() != f.GetRestoreId() || r.GetAttempt() != f.GetTerm() {
		return rpc.Errorf(rpc.InvalidRequest, "this attempt to restore %s has ended; see `wasmatrix app releases %[1]s`", f.GetApp())
	}
	return nil
}
