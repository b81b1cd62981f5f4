package release

import (
	"fmt"
	"maps"
	"slices"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// PlanRestart plans the next release as a restart of a component, or of all for "". Like a deploy,
// it also starts the instances that are missing. Of the steps and tasks, it only repeats set-ups.
func (h History) PlanRestart(next *pb.Release, component string, records Records, proven func(*pb.Instance) bool) error {
	if err := h.checkComponent(component); component != "" && err != nil {
		return err
	}
	h.Repeat(next, records, proven, false)
	next.Changes = slices.DeleteFunc(next.GetChanges(), func(c *pb.Change) bool {
		if component != "" {
			return c.GetComponent() != component
		}
		was := componentOf(next, c.GetComponent())
		return c.GetCountBefore() == 0 && HasCompleted(was, records(was.GetSpec().GetName()))
	})
	if name := next.GetApp(); len(next.GetChanges()) == 0 {
		if component != "" {
			name = fact.ComponentName(name, component)
		}
		return fmt.Errorf("%s has nothing to restart: steps and tasks run only once, and `count: 0` has no instances", name)
	}
	next.Stopped = maps.Clone(next.GetStopped())
	maps.DeleteFunc(next.Stopped, func(_, of string) bool { return component == "" || of == component })
	h.AddSetUps(next)
	return nil
}

// RestartRegrants reports whether a restart in progress replaces an instance by one with a
// permission that the instance has lost since the restart was planned.
func (h History) RestartRegrants(i *pb.Instance) bool {
	return h.Active().GetCause() == Restart && slices.ContainsFunc(h.Active().GetChanges(), func(c *pb.Change) bool {
		return c.GetSpecBefore().GetName() == i.GetSpec().GetName() && len(lacking(i, c.GetSpecBefore())) > 0
	})
}
