package instances

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// StopDuplicates stops duplicates, while this node leads. If several nodes run the same instance,
// [fact.Merge] decides which copy wins; the others are duplicates.
func (mv *Mover) StopDuplicates() {
	if mv.recovery.WaitRecovered(mv.term.Ctx) != nil { // before that, the winning copy may be unknown
		return
	}
	for {
		ripe, all, changed := mv.ledger.Duplicates()
		byNode := map[string][]*pb.Instance{}
		for _, i := range mv.SureDuplicates(ripe) {
			byNode[i.GetNodeId()] = append(byNode[i.GetNodeId()], i)
		}
		for _, nodeID := range slices.Sorted(maps.Keys(byNode)) {
			mv.StopDuplicatesOn(nodeID, byNode[nodeID])
		}
		var again <-chan time.Time
		if all > 0 { // some may have failed: retry, but not immediately
			changed, again = nil, time.After(time.Second)
		}
		select {
		case <-changed:
		case <-again:
		case <-mv.term.Ctx.Done():
			return
		}
	}
}

// SureDuplicates returns the duplicates that can be stopped now. If the better copy runs, its node
// must confirm it. A copy that was just started may still be given up if it can't be stored on
// disk; then the duplicate is the only copy.
func (mv *Mover) SureDuplicates(ripe []ledger.Duplicate) (sure []*pb.Instance) {
	var (
		running = map[string][]*pb.Instance{} // node id → better copies that it runs
		copies  = map[*pb.Instance][]*pb.Instance{}
	)
	for _, d := range ripe {
		if _, is := mv.leaving.Load(copyIDOf(d.Copy)); is {
			continue // its move gives its jobs and requests time to finish
		}
		if d.Sure {
			sure = append(sure, d.Copy)
			continue
		}
		if copies[d.Better] == nil {
			running[d.Better.GetNodeId()] = append(running[d.Better.GetNodeId()], d.Better)
		}
		copies[d.Better] = append(copies[d.Better], d.Copy)
	}
	var (
		mu sync.Mutex // guards sure
		wg sync.WaitGroup
	)
	for nodeID, some := range running {
		m, ok := mv.nodes.Member(nodeID)
		if !ok || !view.Reachable(m) {
			continue // it may have given up the copy, and could not report that
		}
		wg.Go(func() {
			vouched, err := mv.orders.vouchedFor(mv.term.Ctx, m, some)
			if err != nil {
				mv.log.Debug("instances run twice, but the winning copies are not confirmed yet; retrying",
					"peer", m.Name, "err", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			for _, better := range vouched {
				sure = append(sure, copies[better]...)
			}
		})
	}
	wg.Wait()
	return sure
}

// StopDuplicatesOn orders a node to stop its duplicates. It logs a failure, and the next round
// tries again.
func (mv *Mover) StopDuplicatesOn(nodeID string, duplicates []*pb.Instance) {
	m, ok := mv.nodes.Member(nodeID)
	if !ok || !mv.nodes.InReach(m) {
		return // it is told when it comes back
	}
	if _, err := mv.orders.orderStop(mv.term.Ctx, m, duplicates, stopOrder{moved: true}); err != nil {
		mv.log.Warn("could not stop an instance that now runs on another node; retrying", "peer", m.Name, "err", err)
		return
	}
	for _, i := range duplicates {
		mv.ledger.DuplicateStopped(i)
		mv.metrics.Doubles.Inc()
		mv.log.Info("stopped an instance that now runs on another node", "instance_id", i.GetInstanceId(), "peer", m.Name)
	}
}
