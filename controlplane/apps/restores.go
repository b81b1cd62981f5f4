package apps

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/instances"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/restorer"
	"github.com/wasmatrix/wasmatrix/controlplane/scope"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/moment"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// restoreService checks and stores the restores and clones of apps. Package restorer carries them
// out.
type restoreService struct {
	pb.UnimplementedRestoreServiceServer

	services *Services
}

func (rs *restoreService) apps() *appService { return &appService{services: rs.services} }

// StartRestore implements the RPC of that name.
func (rs *restoreService) StartRestore(ctx context.Context, req *pb.StartRestoreRequest) (*pb.StartRestoreResponse, error) {
	s := rs.services
	if err := checkRestoreRequest(ctx, req); err != nil {
		return nil, err
	}
	l, err := rs.apps().open(ctx)
	if err != nil {
		return nil, err
	}
	if resp, err := rs.knownOrBusy(req); !req.GetDryRun() && (resp != nil || err != nil) {
		return resp, err
	}
	h, previous := s.apps.History(req.GetApp()), s.findRestore(req.GetApp(), "").GetRestoreId()
	plan, err := rs.plan(ctx, l, h, req)
	if err != nil || req.GetDryRun() {
		return &pb.StartRestoreResponse{Plan: plan}, err
	}
	r := &pb.Restore{
		RestoreId: req.GetRestoreId(), App: req.GetApp(), Source: req.GetSource(), At: plan.GetAt(), Phase: pb.Restore_PHASE_STOPPING,
		StartedBy: userOf(ctx, req.GetStartedBy()), StartedAt: timestamppb.Now(), AfterReleaseId: h.NewestID(),
		Upload: req.GetUpload(), WithoutAlarms: req.GetWithoutAlarms(), WithJobs: req.GetWithJobs(), Limited: len(scope.Of(ctx)) > 0,
	}
	if req.GetWithRelease() {
		r.Release = plan.GetRelease()
	}
	if h.Paused() { // an earlier restore was abandoned
		r.Outcome = pb.Restore_OUTCOME_MIXED
	}
	var resp *pb.StartRestoreResponse
	err = l.rollouts.exclusively(ctx, func() (err error) {
		if resp, err = rs.knownOrBusy(req); resp != nil || err != nil {
			return err
		}
		if s.apps.History(r.GetApp()).NewestID() != r.GetAfterReleaseId() || s.findRestore(r.GetApp(), "").GetRestoreId() != previous {
			resp = &pb.StartRestoreResponse{Busy: "somebody has just changed " + r.GetApp()}
			return nil
		}
		resp = &pb.StartRestoreResponse{Restore: r}
		return l.restores.put(r)
	})
	return resp, err
}

func checkRestoreRequest(ctx context.Context, req *pb.StartRestoreRequest) error {
	clone := req.GetSource() != ""
	switch err := cmp.Or(fact.ValidateAppName(req.GetApp()), fact.ValidateAppName(cmp.Or(req.GetSource(), req.GetApp()))); {
	case err != nil:
		return rpc.Errorf(rpc.InvalidRequest, "app %w", err)
	case !req.GetDryRun() && !fact.ValidID(req.GetRestoreId()):
		return rpc.Errorf(rpc.InvalidRequest, "restore id %q is invalid: want a UUID in lower case", req.GetRestoreId())
	case req.GetAt() != nil && (req.GetTo() != "" || !req.GetAt().IsValid()), req.GetAt() == nil && req.GetTo() == "" && !clone:
		return rpc.Errorf(rpc.InvalidRequest, "a restore needs one valid time, such as 5m")
	case clone && (req.GetSource() == req.GetApp() || req.GetWithRelease() || req.GetUpload()):
		return rpc.Errorf(rpc.InvalidRequest, "a clone needs another name, and has neither with_release nor upload")
	case req.GetUpload() && !req.GetDryRun() && !mayUpload(ctx):
		return rpc.Errorf(rpc.PermissionDenied, "only an admin can restore an app from a snapshot or a backup")
	}
	return nil
}

func mayUpload(ctx context.Context) bool {
	caller, _ := rpc.CallerOf(ctx)
	return caller.User == nil || rpc.RoleOf(caller.User.GetRole()) == pb.Caller_CALLER_ADMIN
}

// knownOrBusy answers a request that is a retry, or that has to wait. It returns nil for others.
func (rs *restoreService) knownOrBusy(req *pb.StartRestoreRequest) (*pb.StartRestoreResponse, error) {
	s, h := rs.services, rs.services.apps.History(req.GetApp())
	if known := s.findRestore(req.GetApp(), req.GetRestoreId()); known != nil {
		return &pb.StartRestoreResponse{Restore: known}, nil
	}
	busy, err := s.apps.restoring(req.GetApp())
	if busy == "" && err == nil && req.GetSource() != "" {
		busy, err = s.apps.restoring(req.GetSource())
	}
	if h.Active() != nil {
		busy = cmp.Or(busy, activity(h.Active()))
	}
	if busy = cmp.Or(busy, s.apps.occupied(h, &pb.Release{App: req.GetApp()})); busy == "" || err != nil {
		return nil, err
	}
	return &pb.StartRestoreResponse{Busy: busy}, nil
}

// plan reads the history while the app still runs. It returns an error if the restore can't work.
func (rs *restoreService) plan(
	ctx context.Context, l *Lead, h release.History, req *pb.StartRestoreRequest,
) (*pb.RestorePlan, error) {
	c := rs.services.dataChange(req.GetApp())
	c.Limited = len(scope.Of(ctx)) > 0
	if req.GetSource() != "" {
		if err := c.Survey(ctx); err != nil {
			return nil, err
		} else if len(h) > 0 || !c.Empty() {
			return nil, rpc.Errorf(rpc.InvalidRequest,
				"%s exists, or has data; choose another name, or delete it with `wasmatrix app rm %[1]s --data`", c.App)
		}
	}
	at, err := rs.moment(ctx, req, cmp.Or(c.Now, rs.services.cfg.HistoryTime()))
	if err != nil {
		return nil, err
	}
	plan := &pb.RestorePlan{At: timestamppb.New(at)}
	if plan.Release, err = rs.releaseAt(ctx, l, h, at); err != nil && req.GetWithRelease() {
		return nil, fmt.Errorf("%s can't return to the release of that moment: %w", c.App, err)
	}
	if then, err := h.Target(plan.GetRelease()); plan.GetRelease() != 0 && err == nil {
		returning, kept := h.SecretsAt(then, rs.services.FSM.Secrets())
		for _, s := range returning {
			plan.Secrets = append(plan.Secrets, s.GetName())
		}
		plan.KeptSecrets = kept
	}
	if req.GetUpload() {
		return plan, nil
	}
	c.Source, c.At, c.Details = req.GetSource(), at, req.GetDryRun() && req.GetSource() == ""
	if err = c.Survey(ctx); err == nil && !req.GetAllowEmpty() {
		err = c.NeedData()
	}
	plan.Databases, plan.Buckets, plan.UndoneMigrations = c.Databases, c.Buckets, c.UndoneMigrations()
	plan.LeftOut = c.LeftOut(rs.services.FSM.Providers())
	return plan, err
}

// moment returns the time that a request means, unless the data was mixed then.
func (rs *restoreService) moment(ctx context.Context, req *pb.StartRestoreRequest, now time.Time) (at time.Time, _ error) {
	app := cmp.Or(req.GetSource(), req.GetApp())
	to, err := moment.ParsePast(cmp.Or(req.GetTo(), "0s"))
	switch of := cmp.Or(to.App, app); {
	case err != nil:
		err = fmt.Errorf("the time %.80q %w", req.GetTo(), err)
	case req.GetAt() != nil:
		at = req.GetAt().AsTime()
	case to.Release == 0:
		at, err = moment.Parse(to.Text, now.In(time.FixedZone("", int(req.GetUtcOffsetSeconds()))))
	case !scope.Of(ctx).Own(of):
		return at, scope.Of(ctx).Check("the app", of)
	default:
		at, err = rs.services.apps.History(of).Before(of, to.Release)
	}
	switch pause := rs.services.apps.History(app).PauseAt(at); {
	case err != nil:
		return at, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	case at.Unix() <= 0: // a change without a time deletes the data
		return at, rpc.Errorf(rpc.InvalidRequest, "%s had no replicated data in the year %d; check the time", app, at.Year())
	case pause != nil:
		return at, rpc.Errorf(rpc.InvalidRequest, "%s was being restored at %s; choose %s or earlier, or a time after that restore",
			app, moment.Exactly(at), moment.Exactly(pause.GetPausedAt().AsTime()))
	}
	return at, nil
}

// releaseAt returns the number of the release that ran at a time, or 0 if the app has that code. It
// returns an error if the caller couldn't roll back to that release.
func (rs *restoreService) releaseAt(ctx context.Context, l *Lead, h release.History, at time.Time) (uint32, error) {
	if r := h.StepsAt(at); r != nil {
		return 0, rpc.Errorf(rpc.InvalidRequest,
			`the steps of release %d may not have ended by then; choose "before release %[1]d", or a time after %s`,
			r.GetNumber(), moment.Exactly(r.GetEndedAt().AsTime()))
	}
	then, err := h.CodeAt(at)
	if err != nil {
		return 0, rpc.Errorf(rpc.InvalidRequest, "%w; restore only the data, and deploy that version again", err)
	}
	if then = cmp.Or(then, h.Disrupted(rs.services.apps.Records)); then == nil {
		return 0, nil
	}
	next := &pb.Release{App: then.GetApp(), Components: then.GetComponents(), RollbackTo: then.GetNumber()}
	if err := cmp.Or(rs.apps().checkStored(ctx, h, then), rs.apps().complete(ctx, h, next)); err != nil {
		return 0, err
	}
	h.Plan(next, rs.services.apps.Records)
	if err := l.rollouts.fit(next); err != nil {
		return 0, rpc.Errorf(rpc.ResourceExhausted, "%w", err)
	}
	return then.GetNumber(), nil
}

// WaitRestore implements the RPC of that name.
func (rs *restoreService) WaitRestore(ctx context.Context, req *pb.WaitRestoreRequest) (*pb.WaitRestoreResponse, error) {
	s := rs.services
	l, err := s.cfg.Leading()
	if err != nil {
		return nil, err
	}
	changed := s.FSM.Changed()
	r := s.findRestore(req.GetApp(), req.GetRestoreId())
	if req.GetUploading() && r.GetPhase() == pb.Restore_PHASE_UPLOADING && mayUpload(ctx) {
		l.restores.heard.Store(r.GetRestoreId(), true)
	}
	if restorer.InProgress(r) && !req.GetAtOnce() {
		select {
		case <-changed:
		case <-time.After(releaseWait):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return &pb.WaitRestoreResponse{Restore: s.findRestore(req.GetApp(), req.GetRestoreId())}, l.LeadsStill(ctx)
}

// CancelRestore implements the RPC of that name.
func (rs *restoreService) CancelRestore(ctx context.Context, req *pb.CancelRestoreRequest) (*pb.CancelRestoreResponse, error) {
	return &pb.CancelRestoreResponse{}, rs.edit(ctx, req.GetApp(), req.GetRestoreId(), func(r *pb.Restore) {
		restorer.Fail(r, rpc.Errorf(rpc.InvalidRequest, "%s canceled it", userOf(ctx, req.GetCanceledBy())))
		if req.GetAbandon() && r.GetStuck() != "" {
			r.Failure.Message = r.GetStuck()
			restorer.Enter(r, pb.Restore_PHASE_ENDED)
		}
	})
}

// FinishUpload implements the RPC of that name.
func (rs *restoreService) FinishUpload(ctx context.Context, req *pb.FinishUploadRequest) (*pb.FinishUploadResponse, error) {
	return &pb.FinishUploadResponse{}, rs.edit(ctx, req.GetApp(), req.GetRestoreId(), func(r *pb.Restore) {
		if r.GetPhase() == pb.Restore_PHASE_UPLOADING {
			restorer.Enter(r, pb.Restore_PHASE_CHANGING)
		}
	})
}

// edit changes a restore, unless it has ended.
func (rs *restoreService) edit(ctx context.Context, app, id string, change func(*pb.Restore)) error {
	l, err := rs.services.cfg.Leading()
	if err != nil {
		return err
	}
	return l.rollouts.exclusively(ctx, func() error {
		r := rs.services.FSM.ActiveRestore(app)
		if r == nil || r.GetRestoreId() != id {
			return l.LeadsStill(ctx)
		}
		change(r)
		return l.restores.put(r)
	})
}

// findRestore returns the restore of an app with an id, or nil. For "", it returns the newest one.
func (s *Services) findRestore(app, id string) *pb.Restore {
	if id == "" { // clocks may differ between leaders
		id = s.FSM.ActiveRestore(app).GetRestoreId()
	}
	for _, r := range s.FSM.AppRestores() {
		if r.GetApp() == app && (id == "" || r.GetRestoreId() == id) {
			return r
		}
	}
	return nil
}

// restoring describes the active restore or clone of an app, if any. It returns an error if
// waiting may not help.
func (x *Index) restoring(app string) (busy string, _ error) {
	switch r := x.fsm.ActiveRestore(app); {
	case r == nil:
		return "", nil
	case r.GetStuck() != "":
		return "", rpc.Errorf(rpc.InvalidRequest,
			"the restore of %s is stuck: %s; fix that, or end it with `wasmatrix app cancel %[1]s`", app, r.GetStuck())
	case r.GetSource() != "":
		return fmt.Sprintf("%s is copying data into %s", r.GetStartedBy(), app), nil
	default:
		return fmt.Sprintf("%s is restoring %s", r.GetStartedBy(), app), nil
	}
}

// checkNotRestoring returns an error while the data of an app is restored or copied into it.
func (x *Index) checkNotRestoring(app string) error {
	busy, err := x.restoring(app)
	if busy != "" {
		return rpc.Errorf(rpc.InvalidRequest, "%s; try again when that has ended", busy)
	}
	return err
}

// checkMigrationsKept returns an error if the app's last restore has undone a deploy's migrations.
// A restore to a later moment doesn't count: every new try of a failed deploy names the same time.
func (s *Services) checkMigrationsKept(req *pb.StartReleaseRequest) error {
	r, began := s.findRestore(req.GetApp(), ""), req.GetMigratedAfter().AsTime()
	if r.GetOutcome() != pb.Restore_OUTCOME_RESTORED || r.GetSource() != "" ||
		began.Before(r.GetAt().AsTime()) || !began.Before(r.GetUndoAt().AsTime()) {
		return nil
	}
	return rpc.Errorf(rpc.InvalidRequest, "%s has restored %s to a time before the migrations of this deploy; deploy again, "+
		"with a command line newer than version 0.4 if this error repeats",
		r.GetStartedBy(), r.GetApp()).With("restore", r.GetRestoreId())
}

// occupied names an update or a command that the next release of an app must wait for, if any.
func (x *Index) occupied(h release.History, next *pb.Release) string {
	for _, component := range h.Components(next) {
		if u := x.fsm.Update(fact.ComponentName(next.GetApp(), component)); u != nil && !instances.UpdateEnded(u) {
			return u.GetName() + " is being updated"
		}
	}
	return x.executing(h.Current(), func(*pb.Instance) bool { return true })
}
