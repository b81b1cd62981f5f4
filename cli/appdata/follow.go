package appdata

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/deploy"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/controlplane/restorer"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// busyAgain is the pause before a restore is requested again while somebody changes the app.
const busyAgain = time.Second

var activities = map[pb.Restore_Phase]string{
	pb.Restore_PHASE_STOPPING: "stopping", pb.Restore_PHASE_UPLOADING: "waiting for the data of",
	pb.Restore_PHASE_CHANGING: "changing the data of", pb.Restore_PHASE_UNDOING: "undoing the changes to",
	pb.Restore_PHASE_STARTING: "starting",
}

// start repeats a request until nobody else changes the app.
func (p *plan) start(ctx context.Context, req *pb.StartRestoreRequest) (resp *pb.StartRestoreResponse, _ error) {
	for told := ""; ; retry.Pause(ctx, busyAgain) {
		err := p.c.Persist(ctx, func(ctx context.Context) (err error) {
			resp, err = p.c.Restores.StartRestore(ctx, req)
			return err
		})
		switch busy := resp.GetBusy(); {
		case busy == "":
			return resp, err
		case busy != told:
			told = busy
			p.c.IO.Remark("%s; waiting for that", busy)
		}
	}
}

// carryOut starts a restore, and returns it when it has ended or is stuck.
func (p *plan) carryOut(ctx context.Context, req *pb.StartRestoreRequest, send func(context.Context) error) (*pb.Restore, error) {
	req.RestoreId, req.StartedBy = uuid.NewString(), deploy.LocalUser()
	resp, err := p.start(ctx, req)
	if err != nil && !rpc.Retryable(err) && rpc.CodeOf(err) != rpc.Timeout && ctx.Err() == nil {
		return nil, err
	}
	r := resp.GetRestore()
	var unsent error
	if err == nil && send != nil {
		if unsent = p.upload(ctx, r, send); unsent != nil {
			err = p.cancel(context.WithoutCancel(ctx), r)
		}
	}
	if err == nil {
		r, err = p.await(ctx, r, pb.Restore_PHASE_ENDED)
	}
	if err != nil {
		return nil, p.lostSight(ctx, cmp.Or(unsent, err))
	}
	if unsent != nil && r.GetFailure() != nil && r.GetOutcome() != pb.Restore_OUTCOME_RESTORED {
		e := rpc.FromError(unsent)
		r.Failure.ErrorCode, r.Failure.Message = string(e.Code), e.Message+"; "+r.GetFailure().GetMessage()
	}
	return r, nil
}

// upload sends the data when the app has stopped, and keeps telling the leader that it does. It
// returns nil if the leader has stopped waiting for the data, since the restore then says why.
func (p *plan) upload(ctx context.Context, r *pb.Restore, send func(context.Context) error) error {
	r, err := p.await(ctx, r, pb.Restore_PHASE_UPLOADING)
	if r.GetPhase() != pb.Restore_PHASE_UPLOADING {
		return err
	}
	sending, stop := context.WithCancel(ctx)
	var (
		calls    sync.WaitGroup
		unwanted bool
	)
	calls.Go(func() {
		defer stop()
		req := &pb.WaitRestoreRequest{App: p.App, RestoreId: r.GetRestoreId(), Uploading: true, AtOnce: true}
		for !unwanted && retry.Pause(sending, time.Second) {
			resp, err := client.Ask(sending, p.c, p.c.Restores.WaitRestore, req) // send reports an outage
			unwanted = err == nil && resp.GetRestore().GetPhase() != pb.Restore_PHASE_UPLOADING
		}
	})
	err = send(restorer.WithFence(sending, restorer.FenceOf(r)))
	stop()
	if calls.Wait(); unwanted {
		return nil
	}
	if err == nil {
		_, err = client.Ask(ctx, p.c, p.c.Restores.FinishUpload, &pb.FinishUploadRequest{App: p.App, RestoreId: r.GetRestoreId()})
	}
	return err
}

// await waits until a restore has reached a phase, or is stuck.
func (p *plan) await(ctx context.Context, r *pb.Restore, phase pb.Restore_Phase) (*pb.Restore, error) {
	progress := p.c.IO.Progress()
	defer progress.End()
	for began := time.Now(); ; {
		resp, err := client.Ask(ctx, p.c, p.c.Restores.WaitRestore, &pb.WaitRestoreRequest{App: p.App, RestoreId: r.GetRestoreId()})
		switch r = resp.GetRestore(); {
		case err != nil:
			return nil, err
		case r == nil:
			return nil, rpc.Errorf(rpc.InvalidRequest, "the restore ended more than an hour ago")
		case r.GetPhase() >= phase, r.GetStuck() != "":
			return r, nil
		}
		progress.Show("%s %s (%s)", activities[r.GetPhase()], p.App, time.Since(began).Round(time.Second))
	}
}

func (p *plan) cancel(ctx context.Context, r *pb.Restore) error {
	_, err := client.Ask(ctx, p.c, p.c.Restores.CancelRestore, &pb.CancelRestoreRequest{
		App: p.App, RestoreId: r.GetRestoreId(), CanceledBy: deploy.LocalUser(), Abandon: r.GetStuck() != "",
	})
	return err
}

// lostSight returns the error of a command that can't follow its restore to the end.
func (p *plan) lostSight(ctx context.Context, err error) error {
	advice := fmt.Sprintf("the cluster finishes the operation if it has started, unless you run `wasmatrix app cancel %s`", p.App)
	if p.c.IsSet("from") {
		advice = fmt.Sprintf("the cluster undoes the restore unless it has received all data; see `wasmatrix app releases %s`", p.App)
	}
	if exit.Of(ctx) != nil {
		p.c.IO.Remark("%s", advice)
	}
	return fmt.Errorf("%w; %s", err, advice)
}

// failureOf returns why a restore has failed, and what that means for the app; nil if it hasn't.
func failureOf(r *pb.Restore) error {
	switch code, why := rpc.Code(r.GetFailure().GetErrorCode()), r.GetFailure().GetMessage(); {
	case r.GetFailure() == nil:
		return nil
	case r.GetStuck() != "":
		return rpc.Errorf(code, "%s; %s stays stopped, and the cluster keeps trying until `wasmatrix app cancel %[2]s`",
			r.GetStuck(), r.GetApp())
	case r.GetOutcome() == pb.Restore_OUTCOME_RESTORED:
		return rpc.Errorf(code, "the data is restored, but %s", why)
	default:
		return rpc.Errorf(code, "%s; %s", why, aftermath(r))
	}
}

// aftermath says what a failed restore has left.
func aftermath(r *pb.Restore) string {
	switch mixed, clone := r.GetOutcome() == pb.Restore_OUTCOME_MIXED, r.GetSource() != ""; {
	case mixed && clone:
		return fmt.Sprintf("the copy is incomplete, so delete it with `wasmatrix app rm %s --data`", r.GetApp())
	case mixed:
		return fmt.Sprintf("the data of %s may be only partly restored, so restore it again", r.GetApp())
	case clone:
		return "no copy was made"
	}
	return r.GetApp() + " has the data that it had before"
}

// Cancel undoes the restore or clone of an app that is in progress, or ends one that is stuck. It
// reports whether there is one that can still be canceled.
func Cancel(ctx context.Context, c *client.Client, app string) (found bool, _ error) {
	resp, err := client.Ask(ctx, c, c.Restores.WaitRestore, &pb.WaitRestoreRequest{App: app, AtOnce: true})
	r := resp.GetRestore()
	switch {
	case rpc.CodeOf(err) == rpc.PermissionDenied: // as if the app had none
		return false, nil
	case r == nil, r.GetPhase() >= pb.Restore_PHASE_STARTING:
		return false, err
	}
	p := &plan{Change: restorer.Change{App: app, At: r.GetAt().AsTime()}, c: c}
	return true, p.withFailover(ctx, func(ctx context.Context) error {
		if err := p.cancel(ctx, r); err != nil {
			return err
		}
		switch r, err = p.await(ctx, r, pb.Restore_PHASE_ENDED); {
		case err != nil:
			return err
		case r.GetOutcome() == pb.Restore_OUTCOME_RESTORED:
			return cmp.Or[error](failureOf(r), rpc.Errorf(rpc.InvalidRequest, "the data of %s has already been restored", app))
		case r.GetStuck() != "", r.GetFailure().GetInstanceId() != "":
			return failureOf(r)
		}
		return p.report(result{}, "Canceled: %s.", aftermath(r))
	})
}
