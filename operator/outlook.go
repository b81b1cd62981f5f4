package operator

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
)

// remedy says what happens, or what to do, about a holder that is away.
func (t tally) remedy(m cluster.Member) string {
	if o := t.Outlook; o.Awaited == m.NodeID {
		wait := fmt.Sprintf("%.0f s", max(o.Wait, time.Second).Seconds())
		if o.Wait > time.Minute { // the leader logs each new text
			wait = fmt.Sprintf("%.0f min", o.Wait.Minutes())
		}
		return fmt.Sprintf("the cluster waits another %s for it, because a new voter would have to copy %s",
			wait, humanize.IBytes(uint64(o.Data)))
	}
	return "start it again, or add a host that replaces it"
}

// sizeWarnings names the nodes that are too small for a copy, and those that still have an old one.
func (s *Service) sizeWarnings(o cluster.Outlook) (all problem.List) {
	for _, m := range s.cluster.Members() {
		if lacks := o.Lacking[m.NodeID]; lacks > 0 {
			all.Add(problem.Warning, problem.Disk, m.Name+" too small", "/nodes",
				"%s can't hold a copy of the data (%s): its disk needs %s more. Enlarge it, delete data, or add a larger host",
				m.Name, humanize.IBytes(uint64(o.Data)), humanize.IBytes(uint64(lacks)))
		}
		if why := s.cfg.Size(m.NodeID).GetKeptBecause(); why != "" {
			all.Add(problem.Warning, problem.Copy, m.Name+" kept", "/nodes",
				"%s has no vote, but keeps an old copy of the data, which may still contain deleted or erased data: %s", m.Name, why)
		}
	}
	return all
}
