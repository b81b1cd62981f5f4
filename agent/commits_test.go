package agent

import (
	"context"
	"errors"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

// lostCommit is an early commit that is never stored.
type lostCommit struct{}

var errLostCommit = errors.New("the commit is lost")

func (lostCommit) Unstored() uint64                                { return 1 }
func (lostCommit) AwaitStored(context.Context, uint64, bool) error { return errLostCommit }
func (lostCommit) Close(context.Context) error                     { return errLostCommit }

func TestVolumeStoresNothingAfterALostCommit(t *testing.T) {
	d := &disk{all: &disks{}, commits: lostCommit{}}
	write := d.afterCommits(func(context.Context, capability.Statement) (capability.Result, error) {
		return capability.Result{}, nil
	})
	if _, err := write(t.Context(), capability.Statement{}); !errors.Is(err, errLostCommit) {
		t.Errorf("a batch gets %v", err)
	}
	if err := (&mount{disk: d}).flush(); !errors.Is(err, errLostCommit) {
		t.Errorf("the last batch gets %v", err)
	}
}

func TestLostCommitVoidsAnExitAndAnExecButNotAStop(t *testing.T) {
	for asked, want := range map[error]error{nil: errLostCommit, &selfRestart{}: errLostCommit, errStopped: errStopped} {
		p := &process{guest: live.New(), mount: &mount{disk: &disk{all: &disks{}, commits: lostCommit{}}}}
		if p.asked, p.ask = context.WithCancelCause(t.Context()); asked != nil {
			p.ask(asked)
		}
		if got := p.passEnd(t.Context()); !errors.Is(got, want) {
			t.Errorf("after %v, the process ends with %v", asked, got)
		}
	}
}
