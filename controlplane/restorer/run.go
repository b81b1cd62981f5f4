package restorer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// A phase gives up after errors that may pass have lasted for patience, and for leastTries.
	patience   = 3 * time.Minute
	leastTries = 5
	// uploadSilence is after how many seconds without a call an upload is given up. They are counted,
	// so that a leader that has stalled doesn't blame the caller.
	uploadSilence = 60
	// mostResumes is how often the app is started while the cluster may be to blame for the failures.
	mostResumes = 3
)

// Leader is the part of the leader that [Run] uses.
type Leader interface {
	// Find returns a copy of a stored restore, the releases of its app, and a channel that is closed
	// when either may have changed.
	Find(app, id string) (*pb.Restore, release.History, <-chan struct{})
	// Swap stores the next state of a restore, or returns [ErrChanged].
	Swap(old, next *pb.Restore) error
	// Release plans and stores a pause or a resume, unless it exists. If with isn't 0, the resume has
	// the components of that release.
	Release(next *pb.Release, with uint32) error
	// Change returns the change that deletes the data of an app.
	Change(app string) *Change
	// Adapt removes from a database of a clone what belongs to the original.
	Adapt(ctx context.Context, r *pb.Restore, providerID, database string) error
	// CopyStoreNames gives a clone the names of the original's stores.
	CopyStoreNames(ctx context.Context, r *pb.Restore) error
	// Heard reports whether the caller of an upload has called since the last question.
	Heard(id string) bool
	// FenceAll makes a call to every node that can be reached, with the fence in ctx.
	FenceAll(ctx context.Context) error
	// Now returns the time by the clock of the history.
	Now() time.Time
}

// ErrChanged says that a user has changed a restore since it was read.
var ErrChanged = errors.New("the restore has changed")

// run is the work of one leader on one restore.
type run struct {
	Leader

	// These are from the beginning of the step.
	releases release.History
	changed  <-chan struct{}
	// restore is the state that was last read or stored.
	restore *pb.Restore

	resumed      string // the id of the last resume that this leader has begun
	silent       int    // seconds
	tries        int    // that have failed in this phase
	failingSince time.Time
}

// Run returns when a restore has ended, or when ctx ends with the term.
func Run(ctx context.Context, l Leader, app, id string, log *slog.Logger) {
	r := &run{Leader: l}
	for delay := time.Duration(0); ctx.Err() == nil; {
		if r.restore, r.releases, r.changed = l.Find(app, id); !InProgress(r.restore) {
			return
		}
		if err := r.step(ctx); err == nil || errors.Is(err, ErrChanged) {
			delay, r.tries = 0, 0
		} else if ctx.Err() == nil {
			log.WarnContext(ctx, "a step of a restore failed; retrying", "err", err)
			longest := 2 * time.Second
			if r.restore.GetStuck() != "" {
				longest = 30 * time.Second
			}
			delay = retry.Backoff{First: 200 * time.Millisecond, Most: longest}.After(delay)
			retry.Pause(ctx, delay)
		}
	}
}

// InProgress reports whether the leader still works on a restore.
func InProgress(r *pb.Restore) bool { return r != nil && r.GetPhase() != pb.Restore_PHASE_ENDED }

func (r *run) step(ctx context.Context) error {
	pause := r.releases.Find(r.idOf(release.Pause, 0))
	resume, resumes := r.lastResume()
	switch phase := r.restore.GetPhase(); {
	case release.InProgress(pause), release.InProgress(resume):
		select {
		case <-r.changed:
		case <-ctx.Done():
		}
		return nil
	case resumes < mostResumes && r.disturbed(resume):
		return r.start(resumes)
	case resume != nil:
		return r.end(r.failureOf(resume, "did not start again"))
	case r.overtaken(pause):
		return r.end(&pb.StartFailure{ErrorCode: string(rpc.InvalidRequest), Message: fmt.Sprintf(
			"somebody has changed %s while a node of an earlier version led; see `wasmatrix app releases %[1]s`", r.restore.GetApp())})
	case phase == pb.Restore_PHASE_STOPPING:
		return r.stop(pause)
	case phase == pb.Restore_PHASE_UPLOADING:
		return r.awaitUpload(ctx)
	case phase == pb.Restore_PHASE_CHANGING:
		return r.change(ctx)
	case phase == pb.Restore_PHASE_UNDOING:
		return r.undo(ctx)
	case pause == nil:
		return r.end(nil)
	}
	return r.start(0)
}

// lastResume returns the restore's newest resume, if any, and the number of all.
func (r *run) lastResume() (last *pb.Release, count int) {
	for ; ; count++ {
		next := r.releases.Find(r.idOf(release.Resume, count))
		if next == nil {
			return last, count
		}
		last = next
	}
}

// disturbed reports whether a resume has failed, and the app may not be to blame. For example, a
// server that can't reach its database during an election exits.
func (r *run) disturbed(resume *pb.Release) bool {
	return resume.GetFailure() != nil && resume.GetCanceledBy() == "" && r.releases.NewestID() == resume.GetReleaseId() &&
		(resume.GetReleaseId() != r.resumed || resume.GetFailure().GetErrorCode() != string(rpc.InvalidRequest))
}

// overtaken reports whether the app has a release that the restore doesn't expect. Only a leader
// that doesn't know restores allows that. The app may run then, so its data must not change.
func (r *run) overtaken(pause *pb.Release) bool {
	return r.releases.NewestID() != cmp.Or(pause.GetReleaseId(), r.restore.GetAfterReleaseId())
}

func (r *run) stop(pause *pb.Release) error {
	switch {
	case pause == nil && r.releases.Current() != nil:
		return r.Release(r.releaseFor(release.Pause, 0), 0)
	case pause.GetFailure() != nil:
		return r.end(r.failureOf(pause, "could not be stopped"))
	}
	return r.store(func(next *pb.Restore) {
		next.UndoAt = cmp.Or(pause.GetPausedAt(), timestamppb.New(r.Now()))
		switch {
		case next.GetFailure() != nil:
			Enter(next, pb.Restore_PHASE_UNDOING)
		case next.GetUpload():
			next.Outcome = pb.Restore_OUTCOME_MIXED
			Enter(next, pb.Restore_PHASE_UPLOADING)
		default:
			Enter(next, pb.Restore_PHASE_CHANGING)
		}
	})
}

func (r *run) awaitUpload(ctx context.Context) error {
	if r.Heard(r.restore.GetRestoreId()) {
		r.silent = 0
	}
	if r.silent >= uploadSilence {
		return r.fail(rpc.Errorf(rpc.Timeout, "the command that sent the data has been silent for %d seconds", uploadSilence))
	}
	for second := time.After(time.Second); r.restore.GetPhase() == pb.Restore_PHASE_UPLOADING; {
		select {
		case <-r.changed:
			r.restore, r.releases, r.changed = r.Find(r.restore.GetApp(), r.restore.GetRestoreId())
		case <-second:
			r.silent++
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (r *run) change(ctx context.Context) error {
	err := r.forward(ctx)
	if r.givesUp(ctx, err) {
		return r.fail(err)
	}
	return err
}

// forward makes one attempt to give the app the data that was asked for.
func (r *run) forward(ctx context.Context) error {
	ctx, c, err := r.attempt(ctx)
	if err == nil && !r.restore.GetUpload() {
		c.Source, c.At = r.restore.GetSource(), r.restore.GetAt().AsTime()
		err = r.apply(ctx, c)
	}
	if err == nil && c.Source != "" {
		err = r.CopyStoreNames(ctx, r.restore)
	}
	if err == nil && c.Source != "" {
		err = c.eachDatabase(ctx, func(ctx context.Context, d *pb.DatabaseComparison) error {
			return r.Adapt(ctx, r.restore, d.GetProviderId(), c.renamed(d.GetName()))
		})
	}
	if err != nil {
		return err
	}
	return r.store(func(next *pb.Restore) {
		next.Outcome, next.Failure = pb.Restore_OUTCOME_RESTORED, nil
		Enter(next, pb.Restore_PHASE_STARTING)
	})
}

// undo never ends with mixed data. If the history has lost the former data, only finishing the
// restore can make the app whole.
func (r *run) undo(ctx context.Context) error {
	err := r.back(ctx)
	if !r.givesUp(ctx, err) {
		return err
	}
	why := "it can't be undone: " + rpc.FromError(err).Message
	if rpc.CodeOf(err) == rpc.InvalidRequest && !r.restore.GetUpload() && r.restore.GetSource() == "" {
		if err = r.forward(ctx); err == nil {
			return nil
		}
	}
	return cmp.Or(r.store(func(next *pb.Restore) {
		next.Stuck = next.GetFailure().GetMessage() + "; " + strings.ToValidUTF8(why, "\uFFFD")
	}), err)
}

// back makes one attempt to give the app its former data. A clone had none.
func (r *run) back(ctx context.Context) error {
	if r.restore.GetOutcome() == pb.Restore_OUTCOME_MIXED {
		ctx, c, err := r.attempt(ctx)
		if err != nil {
			return err
		}
		if r.restore.GetSource() == "" {
			c.At, c.Undoes = r.restore.GetUndoAt().AsTime(), true
		}
		if err := r.apply(ctx, c); err != nil {
			return err
		}
	}
	return r.store(func(next *pb.Restore) {
		next.Outcome = pb.Restore_OUTCOME_UNSPECIFIED
		Enter(next, pb.Restore_PHASE_STARTING)
	})
}

// attempt ends all earlier attempts, and returns the context and the change for a new one.
func (r *run) attempt(ctx context.Context) (context.Context, *Change, error) {
	err := r.store(func(next *pb.Restore) { next.Attempt++ })
	c := r.Change(r.restore.GetApp())
	c.Fence, c.Limited = FenceOf(r.restore), r.restore.GetLimited()
	if ctx = WithFence(ctx, c.Fence); err == nil && r.restore.GetUpload() { // any node may be storing a blob
		err = r.FenceAll(ctx)
	}
	return ctx, c, err
}

func (r *run) apply(ctx context.Context, c *Change) error {
	if err := c.Survey(ctx); err != nil {
		return err
	}
	if err := r.store(func(next *pb.Restore) { next.Outcome = pb.Restore_OUTCOME_MIXED }); err != nil {
		return err
	}
	return c.Apply(ctx)
}

// givesUp counts an error, and reports whether further attempts are unlikely to help.
func (r *run) givesUp(ctx context.Context, err error) bool {
	if err == nil || errors.Is(err, ErrChanged) || ctx.Err() != nil {
		return false
	}
	if r.tries++; r.tries == 1 {
		r.failingSince = time.Now()
	}
	lasts := slices.Contains([]rpc.Code{rpc.InvalidRequest, rpc.PermissionDenied, rpc.ResourceExhausted}, rpc.CodeOf(err))
	return lasts && !rpc.Retryable(err) || r.tries >= leastTries && time.Since(r.failingSince) > patience
}

func (r *run) start(try int) error {
	next := r.releaseFor(release.Resume, try)
	r.resumed = next.GetReleaseId()
	if r.restore.GetOutcome() == pb.Restore_OUTCOME_RESTORED {
		return r.Release(next, r.restore.GetRelease())
	}
	next.RestoreError = r.restore.GetFailure().GetMessage()
	return r.Release(next, 0)
}

func (r *run) fail(err error) error { return r.store(func(next *pb.Restore) { Fail(next, err) }) }

func (r *run) end(failure *pb.StartFailure) error {
	return r.store(func(next *pb.Restore) {
		if failure != nil && next.GetFailure() != nil {
			failure.Message = next.GetFailure().GetMessage() + "; then " + failure.GetMessage()
		}
		next.Failure = cmp.Or(failure, next.GetFailure())
		Enter(next, pb.Restore_PHASE_ENDED)
	})
}

func (r *run) store(change func(next *pb.Restore)) error {
	next := proto.CloneOf(r.restore)
	if change(next); proto.Equal(next, r.restore) {
		return nil
	}
	err := r.Swap(r.restore, next)
	if err == nil {
		r.restore = next
	}
	return err
}

func (r *run) idOf(cause pb.ReleaseCause, try int) string {
	return rollout.Derive(r.restore.GetRestoreId(), fmt.Sprint(cause, try))
}

func (r *run) releaseFor(cause pb.ReleaseCause, try int) *pb.Release {
	return &pb.Release{
		ReleaseId: r.idOf(cause, try), App: r.restore.GetApp(), Cause: cause, DeployedBy: r.restore.GetStartedBy(),
		StartedAt: timestamppb.Now(), State: pb.UpdateState_UPDATE_STATE_RUNNING, RestoredTo: r.restore.GetAt(),
	}
}

// failureOf returns the failure of a pause or a resume as one of the restore, or nil.
func (r *run) failureOf(of *pb.Release, result string) *pb.StartFailure {
	f := proto.CloneOf(of.GetFailure())
	if of.GetFailedComponent() != "" {
		result += ": component " + of.GetFailedComponent()
	}
	if f != nil {
		f.Message = fmt.Sprintf("%s %s: %s", r.restore.GetApp(), result, f.GetMessage())
	}
	return f
}

// Enter moves a restore to a phase, which ends its present attempt.
func Enter(r *pb.Restore, phase pb.Restore_Phase) {
	r.Phase, r.Attempt, r.Stuck = phase, r.GetAttempt()+1, ""
	if phase == pb.Restore_PHASE_ENDED {
		r.EndedAt = timestamppb.Now()
	}
}

// Fail turns a restore into its undo, unless it has failed already, or has changed all data.
func Fail(r *pb.Restore, why error) {
	if r.GetFailure() != nil || r.GetPhase() > pb.Restore_PHASE_CHANGING {
		return
	}
	e := rpc.FromError(why)
	r.Failure = &pb.StartFailure{ErrorCode: string(e.Code), Message: strings.ToValidUTF8(e.Message, "\uFFFD")}
	if r.GetPhase() != pb.Restore_PHASE_STOPPING { // a pause runs to its end
		Enter(r, pb.Restore_PHASE_UNDOING)
	}
}
