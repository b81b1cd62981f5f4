package controlplane

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func TestEvictionPassesOverANodeThatStopsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := servesShop(t)
		defer r.shortTerm()()
		var full []placement.Candidate
		for _, nodeID := range []string{"n1", "n2"} {
			i := instance(uuid.NewString(), nodeID, 1, 1, running)
			i.Spec = specOf("shop-1", previewOfShop)
			r.s.ledger.Heard(i)
			full = append(full, placement.Candidate{NodeID: nodeID, Instances: 1, MaxInstances: 1})
		}
		r.others.down.Store(true)
		go r.evictor.run(r.apps.rollouts.note)
		var failed []int
		err := r.evictor.insist(t.Context(), "shop.web", func() error {
			if failed = append(failed, len(r.evictor.failedAt)); len(failed) > 3 {
				return nil
			}
			_, err := placement.Place(full, specOf("shop"), 1)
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
		defer r.shortTerm()()
		time.Sleep(time.Minute)
		r.leases.grant(grant{nodeID: "n1"}, func() bool { return true })
		r.runs(specOf("shop", &pb.InstanceSpec{OnPartition: pb.OnPartition_ON_PARTITION_STOP}))
		id := r.runs(specOf("shop-1", previewOfShop))
		lose(t, r.s, "n1")
		orphan := r.s.ledger.Get(id)
		go r.mover.relocate()
		time.Sleep(contactFor)
		if now := r.s.ledger.Get(id); now != orphan {
			t.Errorf("the preview has not waited: %v", now)
		}
		time.Sleep(contactMargin + relocateAgain)
		if r.s.ledger.Get(id) == orphan {
			t.Error("the preview still waits after the lease")
		}
	})
}

// With a stolen certificate, a node can report a preview under the name of a real app.
func TestEvictionOfAMadeUpPreviewIsNoStopInProduction(t *testing.T) {
	r := servesShop(t)
	i := instance(uuid.NewString(), "n1", 1, 1, running)
	i.Spec = specOf("shop", previewOfShop, &pb.InstanceSpec{App: "shop"})
	r.s.ledger.Heard(i)
	err := r.evictor.evict(t.Context(), r.apps.rollouts.note, &eviction{victims: []*pb.Instance{i}})
	if stopped := r.s.apps.history("shop").Current().GetStopped(); len(stopped) > 0 || !hasKey(&r.others.called, "StopInstance") {
		t.Errorf("the release of shop has the stops %v, or the node got no order: %v", stopped, err)
	}
}

// A repair that can't start all instances fails, and is not tried again.
func TestRepairEvictsPreviewsOnlyIfItThenFitsAndBeginsOnlyWithRoom(t *testing.T) {
	for _, c := range []struct {
		previews, wanted int // the cluster has room for four
		begins, evicts   bool
	}{{3, 1, true, false}, {4, 1, false, true}, {4, 5, false, false}} {
		r, shop := servesShop(t), releaseOf(specOf("shop"))
		shop.Components[0].Count = uint32(c.wanted)
		r.put(raftfsm.PutRelease(shop))
		for at, n := range r.fsm.Nodes() {
			n = proto.CloneOf(n)
			n.Limits = &pb.NodeLimits{MaxInstances: 1}
			write(t, r.fsm, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: n}}})
			if at < c.previews {
				i := instance(uuid.NewString(), n.GetNodeId(), 1, 1, running)
				i.Spec = specOf(fmt.Sprint("shop-", at), previewOfShop)
				r.s.ledger.Heard(i)
			}
		}
		err := r.apps.rollouts.repairApp("shop", true)
		began, evicts := len(r.fsm.Releases("shop")) > 1, len(r.evictor.next) > 0
		if began != c.begins || (err == nil) != c.begins || evicts != c.evicts || errors.Is(err, errEvicting) != c.evicts {
			t.Errorf("%+v: began: %t, evicts: %t, %v", c, began, evicts, err)
		}
	}
}
