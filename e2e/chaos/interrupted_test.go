//go:build all

package chaos

import (
	"cmp"
	"os"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// newestRestore returns the app's newest restore, when that changes or after a moment.
func (a *album) newestRestore() (*pb.Restore, error) {
	conn, err := a.Any().Connect()
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	restores := pb.NewRestoreServiceClient(conn)
	resp, err := rpc.Ask(a.t.Context(), time.Minute, restores.WaitRestore, &pb.WaitRestoreRequest{App: "album"})
	return resp.GetRestore(), err
}

// awaitPhase waits until a restore other than the previous one has at least reached a phase.
func (a *album) awaitPhase(previous *pb.Restore, phase pb.Restore_Phase) *pb.Restore {
	a.t.Helper()
	look := time.Tick(5 * time.Millisecond) // phases are shorter than the pauses of rig.Wait
	for began := time.Now(); ; <-look {
		r, err := a.newestRestore()
		if r.GetRestoreId() != previous.GetRestoreId() && r.GetPhase() >= phase {
			return r
		}
		if time.Since(began) > 5*time.Minute {
			a.t.Fatalf("the restore has not reached %v: %v, %v", phase, r, err)
		}
	}
}

// interrupt kills the command and the leader when a restore has reached one of some phases. It
// returns the restore after its end.
func (a *album) interrupt(phases []pb.Restore_Phase, flags ...string) *pb.Restore {
	a.t.Helper()
	leader := a.Leader()
	previous, err := a.newestRestore()
	command := a.Any().Command(a.t.Context(), append([]string{"app", "restore", "album", "--yes", "--timeout", "5m"}, flags...)...)
	command.Stderr = os.Stderr
	if err := cmp.Or(err, command.Start()); err != nil {
		a.t.Fatal(err)
	}
	r := a.awaitPhase(previous, phases[a.dice.IntN(len(phases))])
	_ = command.Process.Kill() // it may have ended
	leader.Kill()
	_ = command.Wait()
	a.t.Logf("killed the command and the leader in %v", r.GetPhase())
	leader.Restart()
	rig.WaitReady(a.t, a.Nodes()...)
	return a.awaitPhase(previous, pb.Restore_PHASE_ENDED)
}

// restoreInterrupted has another leader finish a restore, and returns the time for its undo.
func (a *album) restoreInterrupted(to time.Time) time.Time {
	a.t.Helper()
	phases := []pb.Restore_Phase{pb.Restore_PHASE_STOPPING, pb.Restore_PHASE_CHANGING, pb.Restore_PHASE_STARTING}
	r := a.interrupt(phases, "--to", to.Format(time.RFC3339Nano))
	if r.GetOutcome() != pb.Restore_OUTCOME_RESTORED {
		a.t.Fatalf("the restore has ended as %v", r)
	}
	return r.GetUndoAt().AsTime()
}

// uploadInterrupted checks that the app is whole after a restore from a file has lost its command.
// That takes a minute.
func (a *album) uploadInterrupted(snapshot string) {
	a.t.Helper()
	before := a.audit("album")
	if r := a.interrupt([]pb.Restore_Phase{pb.Restore_PHASE_UPLOADING}, "--from", snapshot); r.GetFailure() != nil {
		a.want("in part from a file", before)
	}
	a.audit("album")
}
