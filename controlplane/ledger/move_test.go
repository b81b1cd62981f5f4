package ledger

import (
	"errors"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestMovesAndStopsExcludeEachOther(t *testing.T) {
	g := New("me")
	term := g.Lead()
	_, mine, err := term.Start(Start{IDs: []string{"i"}, Spec: &pb.InstanceSpec{Name: "web"}, Choose: onNode("n1")}, now)
	if err != nil {
		t.Fatal(err)
	}
	moves := func() *Call {
		t.Helper()
		call, err := term.Move("i", "n1", onNode("n2"))
		if err != nil {
			t.Fatal(err)
		}
		return call
	}
	if moves() != nil {
		t.Error("it is moved while it is being started")
	}
	i := instance("i", "n1", 1, 2, running)
	g.Heard(i)
	term.Started(mine[0], i, 1)
	term.StopsBegan([]*pb.Instance{i})
	term.StopsBegan([]*pb.Instance{i})
	term.StopsEnded([]*pb.Instance{i})
	if !term.Stopping("i") || moves() != nil {
		t.Error("it is moved while a stop is in progress")
	}
	term.StopsEnded([]*pb.Instance{i})
	call := moves()
	if call == nil || term.Starting("i") != call {
		t.Fatal("a stop could not wait for the move")
	}
	if moves() != nil {
		t.Error("it is moved twice at the same time")
	}
	term.Unanswered(call, &pb.StartFailure{}, now)
	if generation, later := term.OrderedLater(i); generation != 2 || !later {
		t.Errorf("the order may still arrive, but a stop would use generation %d", generation)
	}
	term = g.Lead()
	if _, later := term.OrderedLater(i); later || len(g.entries) > 0 {
		t.Error("nodes reject the order of an earlier leader, but a new one remembers it")
	}
}

// A stop asks whether an instance has run, to decide about the instances that it replaces.
func TestMovingInstanceKeepsItsLastStart(t *testing.T) {
	g := New("me")
	term := g.Lead()
	i := instance("i", "n1", 1, 2, running)
	i.StartedAt = timestamppb.New(now)
	g.Heard(i)
	call, err := term.Move("i", "n1", onNode("n2"))
	if err != nil {
		t.Fatal(err)
	}
	if got := call.reserved.GetStartedAt(); !proto.Equal(got, i.GetStartedAt()) {
		t.Errorf("while it moves, it was last started at %v, want %v", got, now)
	}
}

func TestDuplicatesRunOnWhileTheBetterCopyStarts(t *testing.T) {
	g := New("me")
	g.Heard(instance("i", "n1", 1, 2, running), instance("i", "n3", 1, 2, running), instance("i", "n2", 2, 1, startingStatus))
	if ripe, all, _ := g.Duplicates(); len(ripe) > 0 || all != 1 {
		t.Errorf("of %d duplicates, %v would be stopped, but n2 may give the instance up", all, ripe)
	}
	g.Heard(instance("i", "n2", 2, 2, running))
	if ripe, _, _ := g.Duplicates(); len(ripe) != 2 || ripe[0].Sure {
		t.Errorf("n2 runs it, and these would be stopped once it confirms that: %v", ripe)
	}
}

// Once, the move failed, the reservation was gone, and a retry started a second copy.
func TestUnansweredStartThatMustNotRunTwiceIsNotMoved(t *testing.T) {
	term, spec := New("me").Lead(), &pb.InstanceSpec{OnPartition: pb.OnPartition_ON_PARTITION_STOP}
	_, mine, err := term.Start(Start{IDs: []string{"i"}, Spec: spec, Choose: onNode("n1")}, now)
	if err != nil {
		t.Fatal(err)
	}
	term.Unanswered(mine[0], &pb.StartFailure{}, now)
	if call, err := term.Move("i", "n1", onNode("n2")); call != nil || !errors.Is(err, ErrUnsure) {
		t.Errorf("the move is %v, %v", call, err)
	}
}

// Once, the move stopped one copy, and the new one ran beside the other.
func TestInstanceThatMustNotRunTwiceIsNotMovedWhileADuplicateRuns(t *testing.T) {
	g, i := New("me"), instance("i", "n1", 2, 2, running)
	i.Spec.OnPartition = pb.OnPartition_ON_PARTITION_STOP
	g.Heard(i, instance("i", "n3", 1, 2, running))
	if call, err := g.Lead().Move("i", "n1", onNode("n2")); call != nil || !errors.Is(err, ErrUnsure) {
		t.Errorf("the move is %v, %v", call, err)
	}
}

func TestRefusedMoveReservesNothing(t *testing.T) {
	g, refused := New("me"), errors.New("it has no proof")
	g.Heard(instance("i", "n1", 1, 2, running))
	term := g.Lead()
	term.CheckMove = func(*pb.Instance) error { return refused }
	if _, err := term.Move("i", "n1", onNode("n2")); !errors.Is(err, refused) || g.Usage("n2").Instances > 0 {
		t.Errorf("n2 has %v: %v", g.OnNode("n2"), err)
	}
}

// The copy on n2 was stopped as a duplicate of an earlier generation. When n1 was lost, a late
// report of n2 then replaced the orphan, and the next report left nothing.
func TestFailedSecondMoveReturnsToTheFirstOne(t *testing.T) {
	g := New("me")
	term := g.Lead()
	first := instance("i", "n2", 2, 1, startingStatus)
	g.Heard(instance("i", "n1", 1, 2, running), first)
	second, err := term.Move("i", "n2", onNode("n3"))
	if err != nil {
		t.Fatal(err)
	}
	g.Heard(instance("i", "n3", 3, 1, startingStatus))
	term.Refused(second, &pb.StartFailure{RefusedGeneration: 3})
	if _, duplicates, _ := g.Duplicates(); g.Get("i") != first || g.Shown("i").GetNodeId() != "n1" || duplicates > 0 {
		t.Errorf("%v counts, %v is shown, and there are %d duplicates", g.Get("i"), g.Shown("i"), duplicates)
	}
}
