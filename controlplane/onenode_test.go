package controlplane

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Instances that must not run twice, as the leader handles them. contact_test.go tests how long it
// waits.

// leads returns a leader of the nodes me, n1, n2 and n3. All have listed their instances. The nodes
// can't be called.
func leads(t *testing.T) (*Server, *lead, simulatedCluster) {
	t.Helper()
	fsm, c := raftfsm.New(), simulatedCluster{}
	for _, id := range []string{"me", "n1", "n2", "n3"} {
		write(t, fsm, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: &pb.Node{
			NodeId: id, Name: id, State: pb.NodeState_NODE_STATE_ACTIVE,
			Limits: &pb.NodeLimits{MaxInstances: 10, MaxMemoryBytes: 1 << 30},
		}}}})
		c.members = append(c.members, cluster.Member{NodeID: id, Name: id, State: "alive"})
	}
	s := surrounded(Config{NodeID: "me", NodeName: "me"}, c, fsm)
	l := s.newLead(t.Context(), 1, time.Now())
	l.recovery.finish()
	for _, m := range c.members {
		l.recovery.noteAnswer(m.NodeID, nil)
	}
	s.setLead(l)
	return s, l, c
}

func onNode(id string) ledger.Choose {
	return func(ledger.Now, int) ([]ledger.Node, error) { return []ledger.Node{{ID: id, Name: id}}, nil }
}

// startWithoutAnswer orders a node to start an instance. The node doesn't answer.
func startWithoutAnswer(t *testing.T, l *lead, spec *pb.InstanceSpec, node string) {
	t.Helper()
	_, mine, err := l.plans.Start(ledger.Start{IDs: []string{onceID}, Spec: spec, Choose: onNode(node)}, time.Now())
	if err != nil || len(mine) != 1 {
		t.Fatalf("the start is %v, %v", mine, err)
	}
	l.plans.Unanswered(mine[0], &pb.StartFailure{}, time.Now())
}

// failMove orders another node to start an instance, in the next generation. That node doesn't
// answer.
func failMove(t *testing.T, l *lead, id, from string) {
	t.Helper()
	call, err := l.plans.Move(id, from, onNode("another"))
	if err != nil || call == nil {
		t.Fatalf("the move is %v, %v", call, err)
	}
	l.plans.Failed(call, &pb.StartFailure{})
}

func silent(string) bool { return false }

// write applies a command like Raft does.
func write(t *testing.T, fsm *raftfsm.FSM, cmd *pb.Command) {
	t.Helper()
	raw, err := proto.Marshal(cmd)
	if err != nil {
		t.Fatal(err)
	}
	if err, _ := fsm.Apply(&raft.Log{Data: raw}).(error); err != nil {
		t.Fatal(err)
	}
}

// lose declares a node lost.
func lose(t *testing.T, s *Server, nodeID string) {
	t.Helper()
	n, _ := s.fsm.Node(nodeID)
	at := s.ledger.Position(nodeID)
	write(t, s.fsm, &pb.Command{Op: &pb.Command_RaiseNodeEpoch{RaiseNodeEpoch: &pb.RaiseNodeEpoch{
		NodeId: nodeID, FromEpoch: n.GetEpoch(), BootId: at.BootID, Seq: at.Seq,
	}}})
	s.ledger.EpochsRaised(s.fsm.Nodes(), silent, time.Now())
}

// once returns a record of an instance that must not run twice.
func once(node string, generation uint64, placed int64) *pb.Instance {
	i := withPolicy(instance(onceID, node, generation, 3, running), pb.PolicyType_POLICY_TYPE_ALWAYS)
	i.Spec.Name, i.Spec.ModuleHash, i.Spec.MemoryLimitBytes = "once",
		"sha256:0000000000000000000000000000000000000000000000000000000000000000", 64<<20
	i.Spec.OnPartition = pb.OnPartition_ON_PARTITION_STOP
	i.PlacedAt = &timestamppb.Timestamp{Seconds: placed}
	return i
}

const onceID = "0190a000-0000-7000-8000-000000000001"

func cleared(s *Server, l *lead, node string, generation uint64) bool {
	ids, _ := l.leases.judgeWaiting(&pb.RenewContactRequest{NodeId: node, Waiting: map[string]uint64{onceID: generation}})
	return slices.Contains(ids, onceID)
}

// An earlier leader's order reached n2 while n2 was unreachable, and this leader then started the
// same generation on n3. The older copy wins, but must wait until the other has ended.
func TestWinningCopyWaitsUntilTheOtherHasEnded(t *testing.T) {
	s, l, _ := leads(t)
	s.ledger.Heard(once("n3", 2, 20))
	s.ledger.Heard(once("n2", 2, 10))
	if i := s.ledger.Get(onceID); i.GetNodeId() != "n2" {
		t.Fatalf("the older copy should win, but the record is %v", i)
	}
	if cleared(s, l, "n2", 2) {
		t.Fatal("it may run, but n3 has not been told to stop its copy")
	}
	s.ledger.DuplicateStopped(once("n3", 2, 20))
	if !cleared(s, l, "n2", 2) {
		t.Fatal("n3 has stopped its copy, but it may not run")
	}
}

func TestCopyOnALostNodeIsNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l, _ := leads(t)
		s.ledger.Heard(once("n3", 2, 20), once("n2", 2, 10))
		l.leases.grant(grant{nodeID: "n3"}, func() bool { return true })
		lose(t, s, "n3")
		time.Sleep(contactFor + contactMargin - time.Millisecond)
		if cleared(s, l, "n2", 2) {
			t.Fatal("it may run, but n3 may still run it too")
		}
		time.Sleep(time.Millisecond)
		if !cleared(s, l, "n2", 2) {
			t.Fatal("n3 is lost and its lease has expired, but it may not run")
		}
	})
}

func TestCopyWaitsWhileAnotherIsBeingStarted(t *testing.T) {
	s, l, _ := leads(t)
	s.ledger.Heard(once("n1", 1, 5))
	lose(t, s, "n1")
	call, err := l.plans.Relocate(s.ledger.Get(onceID), s.orderable, onNode("n3"))
	if err != nil || call == nil {
		t.Fatalf("no start: %v", err)
	}
	if !cleared(s, l, "n3", 2) {
		t.Fatal("it may not run on the node that is just starting it")
	}
	s.ledger.Heard(once("n2", 2, 10))
	if cleared(s, l, "n2", 2) {
		t.Fatal("it may run, but n3 is just starting it")
	}
	l.orders.settle(call, startOutcome{err: rpc.Errorf(rpc.Timeout, "no answer")})
	if cleared(s, l, "n2", 2) {
		t.Fatal("it may run, but n3 may have started it")
	}
	if ripe, _, _ := s.ledger.Duplicates(); len(ripe) != 1 || ripe[0].Copy.GetNodeId() != "n3" {
		t.Fatalf("n3 should be told to stop it, but %v would be told", ripe)
	}
}

// The node did not answer the order. It can't be reached, and is then declared lost.
func TestRetriedStartWaitsForTheNodeThatMayRunIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l, c := leads(t)
		spec := once("", 1, 0).GetSpec()
		req := &pb.StartInstanceRequest{InstanceIds: []string{onceID}, Spec: spec}
		startWithoutAnswer(t, l, spec, "n1")
		l.leases.grant(grant{nodeID: "n1"}, func() bool { return true })
		c.members[1].State = "dead"

		calls, mine, err := l.starter.reserveStarts(req)
		if err != nil || len(mine) > 0 || calls[onceID].Failure.GetErrorCode() != string(rpc.CommunicationFailure) {
			t.Fatalf("a retry orders %v and returns %v, %v", mine, calls[onceID], err)
		}
		if s.ledger.Get(onceID).GetNodeId() != "n1" {
			t.Fatal("the reservation is gone, but its node may run the instance")
		}

		l.recovery.forget("n1")
		lose(t, s, "n1")
		if i := s.ledger.Get(onceID); i != nil {
			t.Fatalf("an unanswered start should leave nothing behind, but there is %v", i)
		}
		if _, mine, err := l.starter.reserveStarts(req); rpc.CodeOf(err) != rpc.CommunicationFailure {
			t.Fatalf("right after the loss, a retry orders %v, %v", mine, err)
		}
		began := time.Now()
		if err := l.leases.waitEnded(t.Context(), spec); err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(began); waited < contactFor+contactMargin {
			t.Fatalf("it waited %s", waited)
		}
		if _, mine, err := l.starter.reserveStarts(req); err != nil || len(mine) != 1 || mine[0].Reserved().GetNodeId() == "n1" {
			t.Fatalf("after the lease has expired, a retry orders %v, %v", mine, err)
		}
	})
}

// An instance that may run twice is started elsewhere immediately.
func TestOtherInstancesDoNotWaitForALostNode(t *testing.T) {
	s, l, _ := leads(t)
	l.leases.grant(grant{nodeID: "n1"}, func() bool { return true })
	lose(t, s, "n1")
	spec := once("", 1, 0).GetSpec()
	spec.OnPartition = pb.OnPartition_ON_PARTITION_KEEP
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := l.leases.waitEnded(ctx, spec); err != nil {
		t.Fatal(err)
	}
	if _, mine, err := l.starter.reserveStarts(
		&pb.StartInstanceRequest{InstanceIds: []string{onceID}, Spec: spec}); err != nil || len(mine) != 1 {
		t.Fatalf("a start orders %v, %v", mine, err)
	}
}

// A voter that reports an orphan does not know when the lost node last renewed its lease.
func TestOrphanWaitsForTheLeaseWhoeverReportedIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l, _ := leads(t)
		time.Sleep(time.Minute)
		l.leases.grant(grant{nodeID: "n1"}, func() bool { return true })
		lose(t, s, "n1")
		voter := ledger.New("n2")
		voter.Heard(once("n1", 1, 10))
		voter.EpochsRaised(s.fsm.Nodes(), silent, time.Now())
		s.ledger.VoterListed(voter.Orphans())
		o := s.ledger.Get(onceID)
		if call, _ := l.mover.reserveRelocation(o); call != nil {
			t.Fatalf("it is started on %s, but may still run on n1", call.Reserved().GetNodeName())
		}
		time.Sleep(contactFor + contactMargin)
		if call, _ := l.mover.reserveRelocation(o); call == nil {
			t.Fatal("the lease has expired, but it is not started elsewhere")
		}
	})
}

// Seed 7187 of the simulation: a leader had just moved the instance to its own node when it was cut
// off. The next leader didn't know that, and moved it somewhere else.
func TestMoveWaitsForNodesThatHaveNotReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l, _ := leads(t)
		i := once("n1", 1, 10)
		s.ledger.Heard(i)
		l.recovery.forget("n3")
		ctx, cancel := context.WithTimeout(t.Context(), contactFor)
		defer cancel()
		if moved, err := l.mover.move(ctx, i, "drain", l.mover.placer.choose(i), nil); rpc.CodeOf(err) != rpc.Timeout {
			t.Errorf("n3 may run it, but a move returned %v, %v", moved, err)
		}
	})
}
