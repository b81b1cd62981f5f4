package agent

import (
	"context"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
	sqlreplica "github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// earlyCommits is a [sqlreplica.EarlyCommits].
type earlyCommits interface {
	capability.Commits
	Close(ctx context.Context) error
}

// newEarlyCommits returns the queue for a process with --early-commits, which is killed if one of
// these commits is lost.
func newEarlyCommits(out *output, kill context.CancelCauseFunc) *sqlreplica.EarlyCommits {
	lost := func(err error) {
		kill(err)
		out.remark("the process is stopped, and its output since then is dropped: %s", err)
	}
	resent := func(commits int) {
		out.remark("sent %d commits again, because the leader had not confirmed them", commits)
	}
	return sqlreplica.NewEarlyCommits(lost, resent)
}

// afterCommits returns a connection whose statements wait for the early commits, because a file may
// tell of them. Unlike the gate, it needs no lease.
func (d *disk) afterCommits(run volume.Run) volume.Run {
	if d.commits == nil {
		return run
	}
	return func(ctx context.Context, st capability.Statement) (capability.Result, error) {
		if err := d.commits.AwaitStored(ctx, d.commits.Unstored(), false); err != nil {
			return capability.Result{}, err
		}
		return run(ctx, st)
	}
}

// endCommits waits for the early commits of a guest that has ended. It returns an error if some may
// be lost.
func (d *disk) endCommits() error {
	if d.commits == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), exitWithin)
	defer cancel()
	return d.commits.Close(ctx)
}
