package instances

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Instances that must not run twice, as the leader handles them. leases_test.go tests how long it
// waits.

func cleared(l *lead, node string, generation uint64) bool {
	ids, _ := l.Leases.judgeWaiting(&pb.RenewContactRequest{NodeId: node, Waiting: map[string]uint64{rig.OnceID: generation}})
	return slices.Contains(ids, rig.OnceID)
}

// An earlier leader's order reached n2 while n2 was unreachable, and this leader then started the
// same generation on n3. The older copy wins, but must wait until the other has ended.
func TestWinningCopyWaitsUntilTheOtherHasEnded(t *testing.T) {
	s, l, _ := leads(t)
	s.Ledger.Heard(rig.Once("n3", 2, 20))
	s.Ledger.Heard(rig.Once("n2", 2, 10))
	if i := s.Ledger.Get(rig.OnceID); i.GetNodeId() != "n2" {
		t.Fatalf("the older copy should win, but the record is %v", i)
	}
	if cleared(l, "n2", 2) {
		t.Fatal("it may run, but n3 has not been told to stop its copy")
	}
	s.Ledger.DuplicateStopped(rig.Once("n3", 2, 20))
	if !cleared(l, "n2", 2) {
		t.Fatal("n3 has stopped its copy, but it may not run")
	}
}

func TestCopyOnALostNodeIsNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l, _ := leads(t)
		s.Ledger.Heard(rig.Once("n3", 2, 20), rig.Once("n2", 2, 10))
		l.Leases.grant(grant{nodeID: "n3"}, func() bool { return true })
		rig.Lose(t, s.View, "n3")
		time.Sleep(LeaseLength + contactMargin - time.Millisecond)
		if cleared(l, "n2", 2) {
			t.Fatal("it may run, but n3 may still run it too")
		}
		time.Sleep(time.Millisecond)
		if !cleared(l, "n2", 2) {
			t.Fatal("n3 is lost and its lease has expired, but it may not run")
		}
	})
}

func TestCopyWaitsWhileAnotherIsBeingStarted(t *testing.T) {
	s, l, _ := leads(t)
	s.Ledger.Heard(rig.Once("n1", 1, 5))
	rig.Lose(t, s.View, "n1")
	call, err := l.Plans.Relocate(s.Ledger.Get(rig.OnceID), s.Orderable, rig.OnNode("n3"))
	if err != nil || call == nil {
		t.Fatalf("no start: %v", err)
	}
	if !cleared(l, "n3", 2) {
		t.Fatal("it may not run on the node that is just starting it")
	}
	s.Ledger.Heard(rig.Once("n2", 2, 10))
	if cleared(l, "n2", 2) {
		t.Fatal("it may run, but n3 is just starting it")
	}
	l.orders.settle(call, startOutcome{err: rpc.Errorf(rpc.Timeout, "no answer")})
	if cleared(l, "n2", 2) {
		t.Fatal("it may run, but n3 may have started it")
	}
	if ripe, _, _ := s.Ledger.Duplicates(); len(ripe) != 1 || ripe[0].Copy.GetNodeId() != "n3" {
		t.Fatalf("n3 should be told to stop it, but %v would be told", ripe)
	}
}

// The node did not answer the order. It can't be reached, and is then declared lost.
func TestRetriedStartWaitsForTheNodeThatMayRunIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l, c := leads(t)
		spec := rig.Once("", 1, 0).GetSpec()
		req := &pb.StartInstanceRequest{InstanceIds: []string{rig.OnceID}, Spec: spec}
		rig.StartWithoutAnswer(t, l.Term, spec, "n1")
		l.Leases.grant(grant{nodeID: "n1"}, func() bool { return true })
		c.Nodes[1].State = "dead"

		calls, mine, err := l.Starter.ReserveStarts(req)
		if err != nil || len(mine) > 0 || calls[rig.OnceID].Failure.GetErrorCode() != string(rpc.CommunicationFailure) {
			t.Fatalf("a retry orders %v and returns %v, %v", mine, calls[rig.OnceID], err)
		}
		if s.Ledger.Get(rig.OnceID).GetNodeId() != "n1" {
			t.Fatal("the reservation is gone, but its node may run the instance")
		}

		l.Recovery.Forget("n1")
		rig.Lose(t, s.View, "n1")
		if i := s.Ledger.Get(rig.OnceID); i != nil {
			t.Fatalf("an unanswered start should leave nothing behind, but there is %v", i)
		}
		if _, mine, err := l.Starter.ReserveStarts(req); rpc.CodeOf(err) != rpc.CommunicationFailure {
			t.Fatalf("right after the loss, a retry orders %v, %v", mine, err)
		}
		began := time.Now()
		if err := l.Leases.waitEnded(t.Context(), spec); err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(began); waited < LeaseLength+contactMargin {
			t.Fatalf("it waited %s", waited)
		}
		if _, mine, err := l.Starter.ReserveStarts(req); err != nil || len(mine) != 1 || mine[0].Reserved().GetNodeId() == "n1" {
			t.Fatalf("after the lease has expired, a retry orders %v, %v", mine, err)
		}
	})
}

// An instance that may run twice is started elsewhere immediately.
func TestOtherInstancesDoNotWaitForALostNode(t *testing.T) {
	s, l, _ := leads(t)
	l.Leases.grant(grant{nodeID: "n1"}, func() bool { return true })
	rig.Lose(t, s.View, "n1")
	spec := rig.Once("", 1, 0).GetSpec()
	spec.OnPartition = pb.OnPartition_ON_PARTITION_KEEP
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := l.Leases.waitEnded(ctx, spec); err != nil {
		t.Fatal(err)
	}
	if _, mine, err := l.Starter.ReserveStarts(
		&pb.StartInstanceRequest{InstanceIds: []string{rig.OnceID}, Spec: spec}); err != nil || len(mine) != 1 {
		t.Fatalf("a start orders %v, %v", mine, err)
	}
}

// A voter that reports an orphan does not know when the lost node last renewed its lease.
func TestOrphanWaitsForTheLeaseWhoeverReportedIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l, _ := leads(t)
		time.Sleep(time.Minute)
		l.Leases.grant(grant{nodeID: "n1"}, func() bool { return true })
		rig.Lose(t, s.View, "n1")
		voter := ledger.New("n2")
		voter.Heard(rig.Once("n1", 1, 10))
		voter.EpochsRaised(s.FSM.Nodes(), func(string) bool { return false }, time.Now())
		s.Ledger.VoterListed(voter.Orphans())
		o := s.Ledger.Get(rig.OnceID)
		if call, _ := l.Mover.reserveRelocation(o); call != nil {
			t.Fatalf("it is started on %s, but may still run on n1", call.Reserved().GetNodeName())
		}
		time.Sleep(LeaseLength + contactMargin)
		if call, _ := l.Mover.reserveRelocation(o); call == nil {
			t.Fatal("the lease has expired, but it is not started elsewhere")
		}
	})
}

// Seed 7187 of the simulation: a leader had just moved the instance to its own node when it was cut
// off. The next leader didn't know that, and moved it somewhere else.
func TestMoveWaitsForNodesThatHaveNotReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l, _ := leads(t)
		i := rig.Once("n1", 1, 10)
		s.Ledger.Heard(i)
		l.Recovery.Forget("n3")
		ctx, cancel := context.WithTimeout(t.Context(), LeaseLength)
		defer cancel()
		if moved, err := l.Mover.move(ctx, i, "drain", l.Mover.placer.Choose(i), nil); rpc.CodeOf(err) != rpc.Timeout {
			t.Errorf("n3 may run it, but a move returned %v, %v", moved, err)
		}
	})
}
