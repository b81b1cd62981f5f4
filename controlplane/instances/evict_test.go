package instances

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestEvictionPassesOverANodeThatStopsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := servesShop(t)
		defer r.ShortTerm()()
		var full []placement.Candidate
		for _, nodeID := range []string{"n1", "n2"} {
			i := rig.Instance(uuid.NewString(), nodeID, 1, 1, rig.Running)
			i.Spec = rig.SpecOf("shop-1", rig.PreviewOfShop)
			r.s.Ledger.Heard(i)
			full = append(full, placement.Candidate{NodeID: nodeID, Instances: 1, MaxInstances: 1})
		}
		r.Others.Down.Store(true)
		go r.Evictor.Run(func(context.Context, []*pb.Instance, func(*pb.Release, *pb.Instance)) error { return nil })
		var failed []int
		err := r.Evictor.insist(t.Context(), "shop.web", func() error {
			if failed = append(failed, len(r.Evictor.failedAt)); len(failed) > 3 {
				return nil
			}
			_, err := placement.Place(full, rig.SpecOf("shop"), 1)
			return err
		})
		if err == nil || !slices.Equal(failed, []int{0, 1, 2}) {
			t.Errorf("got %v after tries with %v failed nodes, want a refusal after each node has failed once", err, failed)
		}
	})
}

func TestPreviewTakesNoPlaceWhileProductionWaitsForALease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := servesShop(t)
		defer r.ShortTerm()()
		time.Sleep(time.Minute)
		r.Leases.grant(grant{nodeID: "n1"}, func() bool { return true })
		r.Runs(rig.SpecOf("shop", &pb.InstanceSpec{OnPartition: pb.OnPartition_ON_PARTITION_STOP}))
		id := r.Runs(rig.SpecOf("shop-1", rig.PreviewOfShop))
		rig.Lose(t, r.s.View, "n1")
		orphan := r.s.Ledger.Get(id)
		go r.Mover.Relocate()
		time.Sleep(LeaseLength)
		if now := r.s.Ledger.Get(id); now != orphan {
			t.Errorf("the preview has not waited: %v", now)
		}
		time.Sleep(contactMargin + relocateAgain)
		if r.s.Ledger.Get(id) == orphan {
			t.Error("the preview still waits after the lease")
		}
	})
}

// With a stolen certificate, a node can report a preview under the name of a real app.
func TestEvictionOfAMadeUpPreviewIsNoStopInProduction(t *testing.T) {
	r := servesShop(t)
	i := rig.Instance(uuid.NewString(), "n1", 1, 1, rig.Running)
	i.Spec = rig.SpecOf("shop", rig.PreviewOfShop, &pb.InstanceSpec{App: "shop"})
	r.s.Ledger.Heard(i)
	var noted []*pb.Instance
	note := func(_ context.Context, stops []*pb.Instance, _ func(*pb.Release, *pb.Instance)) error {
		noted = stops
		return nil
	}
	err := r.Evictor.evict(t.Context(), note, &eviction{victims: []*pb.Instance{i}})
	if len(noted) > 0 || !rig.HasKey(&r.Others.Called, "StopInstance") {
		t.Errorf("the release of shop gets the stops %v, or the node got no order: %v", noted, err)
	}
}
