package apps

import (
	"fmt"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

var causeEvents = map[pb.ReleaseCause]string{
	release.Pause: "app.paused", release.Resume: "app.resumed", release.Repair: "app.repaired", release.Restart: "app.restarted",
}

// setCause makes the next release the restart, pause or resume that a request asks for.
func setCause(h release.History, req *pb.StartReleaseRequest, next *pb.Release) error {
	switch {
	case req.GetRemoval() || req.RollbackTo != nil || len(req.GetComponents()) > 0 || req.GetPause() && req.GetResume() != "",
		req.Restart != nil && (req.GetPause() || req.GetResume() != ""):
		return rpc.Errorf(rpc.InvalidRequest, "set only one of components, rollback_to, removal, restart, pause and resume")
	case h.Current() == nil:
		return rpc.Errorf(rpc.AppNotFound, "no release of %q has succeeded; list apps with `wasmatrix app ls`", req.GetApp())
	case req.Restart != nil && h.Paused():
		return rpc.Errorf(rpc.InvalidRequest, "%s", PausedAdvice(h[0]))
	case req.Restart != nil:
		next.Cause = release.Restart
	case req.GetPause():
		next.Cause = release.Pause
	case !h.Paused() || h[0].GetReleaseId() != req.GetResume():
		return rpc.Errorf(rpc.InvalidRequest, "%s has started or restored %s meanwhile, so its data may be mixed; restore it again",
			h[0].GetDeployedBy(), req.GetApp())
	default:
		next.Cause = release.Resume
	}
	return nil
}

// PausedAdvice tells a user that a release has paused its app, and how to start the app again.
func PausedAdvice(r *pb.Release) string {
	return fmt.Sprintf("app %s is stopped while %s restores it; if that was interrupted, run `wasmatrix app restore %[1]s` again, "+
		"or start it as it is with `wasmatrix app rollback %[1]s %[3]d`", r.GetApp(), r.GetDeployedBy(), r.GetNumber())
}
