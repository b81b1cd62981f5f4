package ingress

import (
	"net/http"
	"slices"
)

// Only the node of a process knows which of its copies are busy. So that node has the last word on
// which copy gets a request, whichever one another node has chosen.

// copiesHere returns the instances of a process on this node, if there are several.
func (t *table) copiesHere(instanceID, nodeID string) []*target {
	if to := t.target(instanceID); to != nil && to.nodeID == nodeID && len(to.copies) > 1 {
		return to.copies
	}
	return nil
}

// findCopies sets the field copies of the targets. Instances are copies of each other if they have
// one node and the same routes.
func (t *table) findCopies() {
	for _, r := range t.routes {
		for _, to := range r.targets {
			switch {
			case !to.process:
			case to.copies == nil:
				to.copies = slices.DeleteFunc(slices.Clone(r.targets), func(other *target) bool { return other.nodeID != to.nodeID })
			default:
				to.copies = slices.DeleteFunc(to.copies, func(other *target) bool { return !slices.Contains(r.targets, other) })
			}
		}
	}
}

// serveHere lets an instance of this node answer a request, or a copy that is less busy.
func (s *Server) serveHere(instanceID string, w *response, r *http.Request) error {
	copies := s.table.Load().copiesHere(instanceID, s.cfg.NodeID)
	if copies == nil || s.cfg.IsBusy == nil {
		w.otherCopies, w.isBusy = nil, nil // a redirect leads to another route
		return s.cfg.Guests.Serve(instanceID, w, r)
	}
	w.otherCopies, w.isBusy = slices.Clone(copies), s.cfg.IsBusy
	for {
		to := w.takeCopy()
		w.instanceID, w.log = to.instanceID, to.log
		if to.instanceID != instanceID && w.shown != "" && w.redirects == 0 { // it may be of another release
			w.hideSecrets(to.instanceID)
		}
		to.serving.Add(1)
		err := s.cfg.Guests.Serve(to.instanceID, w, r)
		to.serving.Add(-1)
		if !unseen(err) || w.begun || len(w.otherCopies) == 0 || r.Context().Err() != nil {
			return err
		}
		repeat(w, r)
	}
}

// takeCopy removes the best of the other copies, and returns it. That has the fewest requests among
// those that aren't busy.
func (w *response) takeCopy() *target {
	const whileBusy = 1 << 32
	best, least := 0, int64(2*whileBusy)
	for n, to := range w.otherCopies {
		load := to.serving.Load()
		if w.isBusy(to.instanceID) {
			load += whileBusy
		}
		if load < least {
			best, least = n, load
		}
	}
	to := w.otherCopies[best]
	w.otherCopies = slices.Delete(w.otherCopies, best, best+1)
	return to
}

// HasOtherCopies reports whether the request is for a process with copies on this node.
func (w *response) HasOtherCopies() bool { return w.isBusy != nil }

// CanGoElsewhere reports whether one that the request has not tried isn't busy.
func (w *response) CanGoElsewhere() bool {
	return slices.ContainsFunc(w.otherCopies, func(to *target) bool { return !w.isBusy(to.instanceID) })
}
