package ledger

import (
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A run of `exec` or a release step may need the volume of a process. Like a new version, the
// command asks for permission when it is ready, and the leader holds the process. The process is
// cleared again when the command's record has ended. A step may have converted the files, so after
// it the stored release decides. Nothing else records the pause, so it can't outlast both.

// awaitsVolume reports whether such a command must wait for the users of the volume or for another
// command, or one of these users for such a command.
func (t *Term) awaitsVolume(i *pb.Instance, w Waits, now time.Time) (waits bool) {
	name, isCommand := fact.DataName(i.GetSpec()), fact.PausesProcess(i.GetSpec())
	if !isCommand && !fact.TakesOver(i.GetSpec()) && !fact.RunsBeside(i.GetSpec()) {
		return false
	}
	acting := t.ledger.index.ActingFor(name)
	// A command waits for a cron job, and the process serves meanwhile.
	jobRuns := slices.ContainsFunc(acting, func(job *pb.Instance) bool { return t.isAtWork(job, now) })
	for _, command := range acting {
		switch {
		case command.GetInstanceId() == i.GetInstanceId(), !fact.PausesProcess(command.GetSpec()):
		case !fact.Live(command.GetStatus()), t.compiling[heldOf(command)], isCommand && t.rests(command):
		case jobRuns && fact.TakesOver(i.GetSpec()) && t.rests(command):
		case !w.Ended(command.GetNodeId(), command.GetNodeEpoch()):
			return true
		}
	}
	if !isCommand {
		return i.GetSpec().GetVolume() != "" && t.hasEnded(w.Outdating(i))
	}
	if jobRuns {
		return true
	}
	for _, user := range append(t.ledger.index.Named(name), acting...) {
		uses := fact.TakesOver(user.GetSpec()) || fact.RunsBeside(user.GetSpec())
		if uses && fact.Live(user.GetStatus()) && t.holdAll(user, w, "") {
			waits = true
		}
	}
	return waits
}

// AtWorkBeside reports whether an instance runs beside a process, in work that nothing would
// repeat, and that is worth waiting for.
func AtWorkBeside(i *pb.Instance, now time.Time) bool {
	spec := i.GetSpec()
	return fact.RunsBeside(spec) && runs(i) && (spec.GetExec() || fact.InRun(i)) &&
		now.Sub(i.GetStartedAt().AsTime()) < fact.RunWithin(spec)
}

func (t *Term) isAtWork(i *pb.Instance, now time.Time) bool {
	return AtWorkBeside(i, now) && !t.rests(i)
}

// hasEnded reports whether a step has ended. Its record says so before its release does.
func (t *Term) hasEnded(step *pb.Step) bool {
	if step == nil {
		return false
	}
	record := t.ledger.entry(step.GetInstanceId()).counts()
	return step.GetSucceeded() || record != nil && !fact.Live(record.GetStatus())
}

// ActingFor returns the records of the commands that use the data of the instances with a name.
func (g *Ledger) ActingFor(name string) []*pb.Instance {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.index.ActingFor(name)
}
