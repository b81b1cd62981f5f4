package apps

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// mostTrials is how many trials an app may have at once. Their guests count in no node's limits.
const mostTrials = 4

// runningTrials holds the trials whose calls this node serves, so that people can step into them as
// into a release. The zero value is empty.
type runningTrials struct {
	mu  sync.Mutex // guards all
	all []*runningTrial
}

// runningTrial is one call of TryRelease.
type runningTrial struct {
	*releaseControl

	request *pb.TryReleaseRequest // the first one
	by      string
}

// begin adds a trial. The caller must end it.
func (r *runningTrials) begin(ctx context.Context, first *pb.TryReleaseRequest) (*runningTrial, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if app := first.GetRelease().GetApp(); len(r.ofLocked(app)) == mostTrials {
		return nil, rpc.Errorf(rpc.ResourceExhausted, "%s has %d trials already, which is the limit; "+
			"wait for them, or end them with `wasmatrix app cancel %[1]s`", app, mostTrials)
	}
	t := &runningTrial{&releaseControl{}, first, userOf(ctx, first.GetRelease().GetDeployedBy())}
	t.ctx, t.cancel = context.WithCancelCause(ctx)
	r.all = append(r.all, t)
	return t, nil
}

func (r *runningTrials) end(t *runningTrial) {
	t.cancel(nil)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = slices.DeleteFunc(r.all, func(other *runningTrial) bool { return other == t })
}

// of returns the trials of an app.
func (r *runningTrials) of(app string) []*runningTrial {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ofLocked(app)
}

func (r *runningTrials) ofLocked(app string) []*runningTrial {
	return slices.DeleteFunc(slices.Clone(r.all), func(t *runningTrial) bool { return t.request.GetRelease().GetApp() != app })
}

// precede says whose trial a deploy, a rollback or a removal must wait for, or returns "". The
// version on trial would replace what they have done. It cancels trials whose checks fail.
func (r *runningTrials) precede(ctx context.Context, next *pb.StartReleaseRequest) (busy string) {
	if len(next.GetComponents()) == 0 && next.RollbackTo == nil && !next.GetRemoval() {
		return ""
	}
	for _, t := range r.of(next.GetApp()) {
		if t.request.GetPlan() {
			continue
		}
		if busy = fmt.Sprintf("%s is trying a new version of %s", t.by, next.GetApp()); t.hasFailedFor(failingAfter) {
			t.cancel(&cancellation{by: userOf(ctx, next.GetDeployedBy()), next: next.GetReleaseId()})
		}
	}
	return busy
}

// hasFailedFor reports whether a check was failing for some time when it was last heard of.
func (c *releaseControl) hasFailedFor(d time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.checking.IsZero() && time.Since(c.checking) >= d
}
