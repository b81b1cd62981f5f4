package ledger

import (
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A run of `exec` or a release step may need the volume of a process. Like a new version, the
// command asks for permission when it is ready, and the leader holds the process. The process is
// cleared again when the command's record has ended. A step may have converted the files, so after
// it the stored release decides. Nothing else records the pause, so it can't outlast both.

// awaitsVolume reports whether such a command must wait for its process or for another command, or
// a process for such a command.
func (t *Term) awaitsVolume(i *pb.Instance, w Waits) (waits bool) {
	name, isCommand := fact.DataName(i.GetSpec()), fact.PausesProcess(i.GetSpec())
	if !isCommand && !fact.TakesOver(i.GetSpec()) {
		return false
	}
	for _, command := range t.ledger.index.ActingFor(name) {
		_, rests := t.held[heldOf(command)]
		switch {
		case command.GetInstanceId() == i.GetInstanceId(), !fact.PausesProcess(command.GetSpec()):
		case !fact.Live(command.GetStatus()), t.compiling[heldOf(command)], isCommand && rests:
		case !w.Ended(command.GetNodeId(), command.GetNodeEpoch()):
			return true
		}
	}
	if !isCommand {
		return i.GetSpec().GetVolume() != "" && t.hasEnded(w.Outdating(i))
	}
	for _, process := range t.ledger.index.Named(name) {
		if !fact.Live(process.GetStatus()) || !fact.TakesOver(process.GetSpec()) {
			continue
		}
		e := t.ledger.entry(process.GetInstanceId())
		for _, one := range append([]*pb.Instance{process, e.record}, e.others()...) { // it may be moving
			if _, rests := t.held[heldOf(one)]; rests || !fact.Live(one.GetStatus()) || w.Ended(one.GetNodeId(), one.GetNodeEpoch()) {
				continue
			}
			if waits = true; one.GetNodeId() != "" {
				w.Hold(one)
			}
		}
	}
	return waits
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
