package ledger

import (
	"errors"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestDuplicateIsFoundInEitherOrder(t *testing.T) {
	older, newer := instance("a", "n1", 1, 1, running), instance("a", "n2", 2, 1, running)
	for name, order := range map[string][]*pb.Instance{"older first": {older, newer}, "newer first": {newer, older}} {
		t.Run(name, func(t *testing.T) {
			g := New("me")
			g.Heard(order...)
			if g.Get("a") != newer {
				t.Fatal("the lower generation stayed")
			}
			found := duplicates(g, "a")
			if len(found) != 1 || found[0] != older {
				t.Fatalf("duplicates %v, want the lower generation", found)
			}
			g.Heard(instance("a", "n1", 1, 2, crashed))
			if found := duplicates(g, "a"); len(found) != 0 {
				t.Fatalf("still a duplicate after its node stopped it: %v", found)
			}
		})
	}
}

// An instance that waited for a node was shown as crashed, because an outdated copy had crashed.
func TestEndOfAnOutdatedCopyDoesNotEndAnOrphan(t *testing.T) {
	for name, next := range map[string][]*pb.Instance{"waiting": nil, "starting": {instance("a", "n3", 4, 1, startingStatus)}} {
		t.Run(name, func(t *testing.T) {
			g := New("me")
			g.Heard(instance("a", "n2", 3, 1, running))
			g.EpochsRaised([]*pb.Node{{NodeId: "n2", Epoch: 1}}, silent, now)
			g.Heard(instance("a", "n1", 1, 1, running))
			g.Heard(next...)
			if shown := g.Shown("a"); shown.GetNodeId() != "n1" {
				t.Fatalf("while the copy runs, the instance is shown as %v", shown)
			}
			g.Heard(instance("a", "n1", 1, 2, crashed))
			if shown := g.Shown("a"); shown.GetGeneration() != 4 {
				t.Fatalf("after the copy has crashed, the instance is shown as %v", shown)
			}
		})
	}
}

// A leader that did not know of a move stopped the instance on its old node.
func TestStoppedInstanceIsStoppedOnEveryNode(t *testing.T) {
	ended, moved := instance("a", "n1", 1, 2, stopped), instance("a", "n2", 2, 1, running)
	for name, order := range map[string][]*pb.Instance{"stop first": {ended, moved}, "move first": {moved, ended}} {
		t.Run(name, func(t *testing.T) {
			g := New("me")
			g.Heard(order...)
			if found := duplicates(g, "a"); g.Get("a") != ended || len(found) != 1 || found[0] != moved {
				t.Fatalf("the record is %v, and these would be stopped: %v", g.Get("a"), found)
			}
		})
	}
}

// The start behind a reservation may fail, so the reservation must not stop the instance that it
// would replace. It must not hide it either: lists once showed instances as starting while they
// were moved.
func TestReservationCountsButStopsNothing(t *testing.T) {
	g := New("me")
	term := g.Lead()
	old := instance("a", "n1", 1, 1, running)
	g.Heard(old)
	call, err := term.Move("a", "n1", onNode("n2"))
	if err != nil || call.Reserved().GetGeneration() != 2 || g.State("a") != Moving {
		t.Fatalf("the move is %v, %v", call, err)
	}
	g.Heard(instance("a", "n1", 1, 2, running)) // the old node keeps reporting it
	if found := duplicates(g, "a"); len(found) != 0 {
		t.Fatalf("a reservation made %v a duplicate", found)
	}
	if g.Usage("n2").Instances != 1 {
		t.Fatal("a reservation does not count on its node")
	}
	if i, err := g.Resolve("a"); err != nil || i.GetNodeId() != "n1" || i.GetRevision() != 2 {
		t.Fatalf("while it is being moved, it is shown as %v, %v", i, err)
	}
	if on := g.List("", "n1"); len(on) != 1 || len(g.List("", "n2")) != 0 {
		t.Fatalf("while it is being moved, its node lists %v", on)
	}
	term.Refused(call, &pb.StartFailure{})
	if g.Get("a").GetNodeId() != "n1" || g.Get("a").GetRevision() != 2 || g.Usage("n2").Instances != 0 {
		t.Fatal("the reservation was not fully released")
	}
	if call, err = term.Move("a", "n1", onNode("n2")); err != nil {
		t.Fatal(err)
	}
	g.Heard(instance("a", "n2", 2, 1, running)) // it has moved
	if g.State("a") != Reported || g.Get("a").GetRevision() != 1 {
		t.Fatalf("n2 has reported it, but %v counts", g.Get("a"))
	}
	if found := duplicates(g, "a"); len(found) != 1 || found[0].GetNodeId() != "n1" {
		t.Fatalf("after the move the old copy should be stopped, not %v", found)
	}
	term.Refused(call, &pb.StartFailure{})
	if g.Get("a").GetNodeId() != "n2" || g.Usage("n2").Instances != 1 {
		t.Fatal("a reported instance was counted twice, or released with its reservation")
	}
}

// An unanswered start once remained as a reservation when its caller was slower than the end of the
// leadership.
func TestReservationsEndWithTheLeadership(t *testing.T) {
	g := New("me")
	g.Heard(instance("moves", "n1", 1, 1, running))
	before := g.Lead()
	start := Start{IDs: []string{"starts"}, Spec: &pb.InstanceSpec{Name: "web"}, Choose: onNode("n2")}
	_, mine, err := before.Start(start, now)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := before.Move("moves", "n1", onNode("n2")); err != nil || g.Usage("n2").Instances != 2 {
		t.Fatalf("n2 has %v, %v", g.Usage("n2"), err)
	}
	before.End()
	if g.Usage("n2").Instances != 0 || g.State("starts") != Unknown || g.State("moves") != Reported {
		t.Fatalf("n2 has %v", g.OnNode("n2"))
	}
	if _, _, err := before.Start(start, now); err == nil {
		t.Error("an earlier leader reserved capacity")
	}
	_, errMove := before.Move("moves", "n1", onNode("n2"))
	_, errNext := before.TryNext(mine[0], 2, onNode("n2"))
	_, errLost := before.Relocate(g.Get("moves"), func(string) bool { return true }, onNode("n2"))
	if !errors.Is(errMove, ErrOver) || !errors.Is(errNext, ErrOver) || !errors.Is(errLost, ErrOver) {
		t.Errorf("an earlier leader chooses another node: %v, %v, %v", errMove, errNext, errLost)
	}
	before.Unanswered(mine[0], &pb.StartFailure{}, now)
	before.StopsBegan([]*pb.Instance{{InstanceId: "moves"}})
	if len(g.entries) > 0 {
		t.Errorf("an earlier leader has left %v", g.entries)
	}
}

func TestStateSaysWhereAnInstanceIs(t *testing.T) {
	g := New("me")
	term := g.Lead()
	want := func(state State, event string) {
		t.Helper()
		if got := g.State("i"); got != state {
			t.Fatalf("after %s, the state is %d, want %d", event, got, state)
		}
	}
	want(Unknown, "nothing")
	_, mine, err := term.Start(Start{IDs: []string{"i"}, Spec: &pb.InstanceSpec{Name: "web"}, Choose: onNode("n1")}, now)
	if err != nil {
		t.Fatal(err)
	}
	want(Reserved, "a start")
	i := withPolicy(instance("i", "n1", 1, 2, running), pb.PolicyType_POLICY_TYPE_ALWAYS)
	g.NodeAnswered(Position{"boot", 1}, i)
	term.Started(mine[0], i, 1)
	want(Reported, "the node's answer")
	moved, err := term.Move("i", "n1", onNode("n2"))
	if err != nil {
		t.Fatal(err)
	}
	want(Moving, "a move")
	term.Unanswered(moved, &pb.StartFailure{}, now)
	want(Reported, "a move without an answer")
	g.EpochsRaised([]*pb.Node{{NodeId: "n1", Epoch: 1}}, silent, now)
	want(Waiting, "the loss of its node")
	call, err := term.Relocate(g.Get("i"), nil, onNode("n2"))
	if err != nil {
		t.Fatal(err)
	}
	want(Relocating, "a relocation")
	term.Refused(call, &pb.StartFailure{})
	want(Waiting, "its refusal")
	g.Heard(withPolicy(instance("i", "n3", 2, 2, running), pb.PolicyType_POLICY_TYPE_NEVER))
	g.EpochsRaised([]*pb.Node{{NodeId: "n3", Epoch: 1}}, silent, now)
	want(Lost, "the loss of a node with policy never")
}

// Found by TestNothingThatRunsIsForgotten: nobody stopped such a copy, and no list had it.
func TestDuplicateOfAForgottenInstanceIsStopped(t *testing.T) {
	g := New("me")
	g.NodeListed("n2", Position{"boot", 1}, []*pb.Instance{instance("i", "n2", 2, 2, crashed)})
	g.Heard(instance("i", "n1", 1, 2, running))
	g.NodeChanged("n2", 1, Position{"boot", 2}, nil, []string{"i"})
	if ripe, _, _ := g.Duplicates(); g.State("i") != Unknown || len(ripe) != 1 || !ripe[0].Sure {
		t.Errorf("the instance has ended, but %v would be stopped", ripe)
	}
}

// An isolated leader began an update on its own node, where the start failed. The next leader
// started the same id elsewhere, and stopped the old version. When the first node returned, its
// older placement won, and the only copy that ran was stopped as a duplicate.
func TestFailedStartStopsNoCopyOnAnotherNode(t *testing.T) {
	for generation := uint64(1); generation <= 2; generation++ {
		begun, failed := instance("i", "n1", generation, 1, startingStatus), instance("i", "n1", generation, 2, crashed)
		failed.StartError = "INVALID_REQUEST"
		next, works := instance("i", "n2", 1, 1, startingStatus), instance("i", "n2", 1, 2, running)
		for name, order := range map[string][]*pb.Instance{
			"failure first":             {failed, next, works},
			"failure last":              {next, works, failed},
			"failure during the start":  {next, failed, works},
			"failure after the reunion": {works, begun, failed},
			"failure while both start":  {begun, next, failed, works},
			"failure is reported again": {failed, works, failed},
		} {
			g := New("me")
			for _, i := range order {
				g.Heard(i)
				if found := duplicates(g, "i"); len(found) > 0 {
					t.Errorf("%s, generation %d: %v would be stopped", name, generation, found)
				}
			}
			if g.Get("i") != works {
				t.Errorf("%s, generation %d: %v counts", name, generation, g.Get("i"))
			}
		}
	}
}

func TestCopyOfALostNodeMovesDespiteAFailedStart(t *testing.T) {
	begun, failed := instance("i", "n1", 2, 1, startingStatus), instance("i", "n1", 2, 2, crashed)
	failed.StartError = "INVALID_REQUEST"
	works := withPolicy(instance("i", "n2", 1, 2, running), pb.PolicyType_POLICY_TYPE_ALWAYS)
	for name, order := range map[string][2]*pb.Instance{"failure last": {works, failed}, "failure first": {failed, works}} {
		g := New("me")
		g.Heard(begun, order[0])
		g.EpochsRaised([]*pb.Node{{NodeId: "n2", Epoch: 1}}, silent, now)
		if g.Heard(order[1]); g.State("i") != Waiting {
			t.Errorf("%s: %v counts", name, g.Get("i"))
		}
	}
}
