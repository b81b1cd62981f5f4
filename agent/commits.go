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

// newEarlyCommits returns the queue for the guests with --early-commits. Any guest of the disk may
// have seen these commits, so all are killed if one is lost.
func (d *disk) newEarlyCommits() *sqlreplica.EarlyCommits {
	lost := func(err error) {
		for _, m := range d.end() {
			m.kill(err)
			m.of.out.remark("the process is stopped, and its output since then is dropped: %s", err)
		}
	}
	resent := func(commits int) {
		for _, m := range d.mounted() {
			m.of.out.remark("sent %d commits again, because the leader had not confirmed them", commits)
		}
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

// closeCommits waits for the early commits, and then gives them up. It returns an error if some may
// be lost.
func (d *disk) closeCommits() error {
	if d.commits == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), exitWithin)
	defer cancel()
	return d.commits.Close(ctx)
}

// awaitCommits is like closeCommits, for a guest that has ended. The queue stays open while other
// guests use it.
func (m *mount) awaitCommits() error {
	commits := m.disk.commits
	if commits == nil || m.isLast() {
		return m.disk.closeCommits()
	}
	ctx, cancel := context.WithTimeout(context.Background(), exitWithin)
	defer cancel()
	return commits.AwaitStored(ctx, commits.Unstored(), false)
}
