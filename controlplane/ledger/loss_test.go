package ledger

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func withPolicy(i *pb.Instance, p pb.PolicyType) *pb.Instance {
	i.Spec.RestartPolicy = &pb.RestartPolicy{PolicyType: p}
	return i
}

func TestInstancesOfLostNodesStayOrphansUntilTheyRunElsewhere(t *testing.T) {
	const (
		restarting = pb.InstanceStatus_INSTANCE_STATUS_RESTARTING
		gone       = pb.InstanceStatus_INSTANCE_STATUS_LOST
	)
	g := New("me")
	kept := withPolicy(instance("kept", "n1", 1, 2, running), pb.PolicyType_POLICY_TYPE_ALWAYS)
	never := withPolicy(instance("never", "n1", 1, 2, running), pb.PolicyType_POLICY_TYPE_NEVER)
	g.NodeListed("n1", Position{"boot", 5}, []*pb.Instance{kept, never, instance("ended", "n1", 1, 3, stopped)})
	g.Heard(withPolicy(instance("other", "n2", 1, 2, running), pb.PolicyType_POLICY_TYPE_ALWAYS))
	_, changed := g.Waiting()

	epochs := []*pb.Node{{NodeId: "n1", Epoch: 1, LostBootId: "boot", LostSeq: 5}, {NodeId: "n2"}}
	g.EpochsRaised(epochs, silent, now)
	g.EpochsRaised(epochs, silent, now) // applied twice
	want := func(id, node string, generation uint64, status pb.InstanceStatus) {
		t.Helper()
		i := g.Get(id)
		if i.GetNodeId() != node || i.GetGeneration() != generation || i.GetStatus() != status {
			t.Errorf("%s is %v", id, i)
		}
	}
	wantAll := func() {
		t.Helper()
		want("kept", "", 2, restarting)
		want("never", "", 2, gone)
		want("other", "n2", 1, running)
	}
	wantAll()
	want("ended", "n1", 1, stopped)
	select {
	case <-changed:
	default:
		t.Error("nobody was notified of the orphans")
	}
	if all, _ := g.Waiting(); len(all) != 1 || all[0].GetInstanceId() != "kept" {
		t.Errorf("unassigned: %v", all)
	}
	if g.Usage("n1").Instances != 0 {
		t.Error("the lost node still has usage")
	}

	g.Heard(kept) // a late answer to an order
	g.NodeChanged("n1", 5, Position{"boot", 6}, []*pb.Instance{never, kept}, nil)
	wantAll()
	g.NodeListed("n1", Position{"another boot", 1}, nil) // it is back without instances
	wantAll()

	here := withPolicy(instance("kept", "n2", 2, 1, running), pb.PolicyType_POLICY_TYPE_ALWAYS)
	g.Heard(here)
	g.Heard(kept)
	want("kept", "n2", 2, running)
	if all, _ := g.Waiting(); len(all) != 0 {
		t.Errorf("unassigned: %v", all)
	}
	again := withPolicy(instance("again", "n1", 1, 1, running), pb.PolicyType_POLICY_TYPE_ALWAYS)
	again.NodeEpoch = 1
	g.Heard(again)
	want("again", "n1", 1, running)
}

// The order may have reached the second node before that one is lost as well.
func TestRelocationToALostNodeContinuesInTheNextGeneration(t *testing.T) {
	g := New("me")
	term := g.Lead()
	kept := withPolicy(instance("kept", "n1", 1, 2, running), pb.PolicyType_POLICY_TYPE_ALWAYS)
	g.Heard(kept)
	g.EpochsRaised([]*pb.Node{{NodeId: "n1", Epoch: 1}}, silent, now)
	waits := g.Get("kept")
	if call, err := term.Relocate(waits, nil, onNode("n2")); err != nil || call.Reserved().GetGeneration() != 2 {
		t.Fatalf("the start is %v, %v", call, err)
	}
	if call, err := term.Relocate(waits, nil, onNode("n3")); call != nil || err != nil {
		t.Fatalf("it is started twice: %v, %v", call, err)
	}
	if _, _, err := term.Start(Start{IDs: []string{"first"}, Spec: kept.GetSpec(), Choose: onNode("n2")}, now); err != nil {
		t.Fatal(err)
	}
	if all, _ := g.Waiting(); len(all) != 1 {
		t.Fatalf("these wait for a node: %v", all)
	}
	g.EpochsRaised([]*pb.Node{{NodeId: "n2", Epoch: 1}}, silent, now)
	if i := g.Get("kept"); i.GetGeneration() != 3 || i.GetNodeId() != "" {
		t.Errorf("kept is %v", i)
	}
	if i := g.Get("first"); i != nil {
		t.Errorf("a first start that was never acknowledged left %v", i)
	}
}

// Once, the leader started such an instance again, although it still ran on its old node. Another
// time, it believed the lost node's answer and stopped the only copy.
func TestInstanceStaysWhereItIsIfItsNewNodeIsLost(t *testing.T) {
	g := New("me")
	runs := withPolicy(instance("i", "n1", 1, 2, running), pb.PolicyType_POLICY_TYPE_ALWAYS)
	g.Heard(runs)
	if _, err := g.Lead().Move("i", "n1", onNode("n2")); err != nil {
		t.Fatal(err)
	}
	g.EpochsRaised([]*pb.Node{{NodeId: "n2", Epoch: 1}}, silent, now)
	late := withPolicy(instance("i", "n2", 2, 2, running), pb.PolicyType_POLICY_TYPE_ALWAYS)
	counts := g.NodeAnswered(Position{"boot", 1}, late) // from an epoch that is over
	if waiting, _ := g.Waiting(); g.Get("i") != runs || len(waiting) != 0 {
		t.Errorf("the record is %v, and these wait for a node: %v", g.Get("i"), waiting)
	}
	if counts {
		t.Error("an answer counts although its node was declared lost")
	}

	g = New("me") // both nodes are lost; the one that runs the instance is lost last
	g.Heard(runs)
	if _, err := g.Lead().Move("i", "n1", onNode("n2")); err != nil {
		t.Fatal(err)
	}
	g.EpochsRaised([]*pb.Node{{NodeId: "n1", Epoch: 1}}, silent, now)
	g.EpochsRaised([]*pb.Node{{NodeId: "n2", Epoch: 1}}, silent, now)
	if i := g.Get("i"); g.State("i") != Waiting || i.GetGeneration() != 3 {
		t.Errorf("it is %v", i)
	}
}

// Here the new node has reported the start before it was lost.
func TestInstanceStaysWhereItIsIfItsNewNodeIsLostWhileStartingIt(t *testing.T) {
	g := New("me")
	runs := instance("i", "n1", 1, 2, running)
	g.Heard(runs, instance("i", "n2", 2, 1, startingStatus))
	g.EpochsRaised([]*pb.Node{{NodeId: "n2", Epoch: 1}}, silent, now)
	if g.Get("i") != runs || g.State("i") != Reported {
		t.Errorf("it is %v", g.Get("i"))
	}
}

func TestUnansweredRelocationIsRepeatedOnTheSameNode(t *testing.T) {
	g := New("me")
	term := g.Lead()
	g.Heard(withPolicy(instance("i", "n1", 1, 2, running), pb.PolicyType_POLICY_TYPE_ALWAYS))
	g.EpochsRaised([]*pb.Node{{NodeId: "n1", Epoch: 1}}, silent, now)
	first, err := term.Relocate(g.Get("i"), nil, onNode("n2"))
	if err != nil {
		t.Fatal(err)
	}
	term.Unanswered(first, &pb.StartFailure{}, now)
	if ids, _ := term.UnansweredSince(now); len(ids) > 0 {
		t.Errorf("%v would be given up, but must run somewhere", ids)
	}
	for reachable, want := range map[bool]bool{false: false, true: true} {
		waiting, _ := g.Waiting()
		again, err := term.Relocate(waiting[0], func(string) bool { return reachable }, onNode("n3"))
		if err != nil || (again != nil) != want || want && again.Reserved() != first.Reserved() {
			t.Errorf("n2 is reachable: %t; it may run the instance, and the next order is %v, %v", reachable, again, err)
		}
	}
}

func TestCopyBehindAnotherVotersOrphanIsStoppedOnceTheOrphanRuns(t *testing.T) {
	g := New("me")
	runs := withPolicy(instance("i", "n1", 1, 2, running), pb.PolicyType_POLICY_TYPE_ALWAYS)
	g.Heard(runs)
	waits := orphaned(withPolicy(instance("i", "n2", 2, 2, running), pb.PolicyType_POLICY_TYPE_ALWAYS), now)
	g.VoterListed([]*pb.Instance{waits})
	if i := g.Get("i"); i != waits {
		t.Fatalf("it is %v", i)
	}
	g.Heard(withPolicy(instance("i", "n3", 3, 2, running), pb.PolicyType_POLICY_TYPE_ALWAYS))
	if found := duplicates(g, "i"); len(found) != 1 || found[0] != runs {
		t.Errorf("these would be stopped: %v", found)
	}
}

// The copy of a voter that was cut off may list instances that were stopped since. Once, they ran
// again.
func TestCopyOlderThanTheLossMakesNoOrphans(t *testing.T) {
	kept := func() *pb.Instance {
		return withPolicy(instance("kept", "n1", 1, 2, running), pb.PolicyType_POLICY_TYPE_ALWAYS)
	}
	for name, lost := range map[string]Position{"an earlier state": {"boot", 6}, "another life": {"other", 1}} {
		g := New("me")
		g.NodeListed("n1", Position{"boot", 5}, []*pb.Instance{kept()})
		g.EpochsRaised([]*pb.Node{{NodeId: "n1", Epoch: 1, LostBootId: lost.BootID, LostSeq: lost.Seq}}, silent, now)
		if i := g.Get("kept"); i != nil {
			t.Errorf("%s: %v", name, i)
		}
		if at := g.Position("n1"); at != (Position{}) {
			t.Errorf("%s: reports continue at %v, although records were dropped", name, at)
		}
		if all := g.Trusted("n1", Position{"boot", 5}, []*pb.Instance{kept()}); len(all) != 0 {
			t.Errorf("%s: got %v from another voter", name, all)
		}
		if all := g.Trusted("n1", lost, []*pb.Instance{kept()}); len(all) != 1 {
			t.Errorf("%s: a copy as new as the leader's gives %v", name, all)
		}
	}
}

// A node carried out a start but did not answer, and is now lost. The retried start runs elsewhere.
// Once, the leader then started the instance again.
func TestLostNodeMakesNoOrphanOfAnInstanceThatRunsElsewhere(t *testing.T) {
	g := New("me")
	runs := instance("i", "n1", 1, 2, running)
	g.Heard(runs)
	g.EpochsRaised([]*pb.Node{{NodeId: "n2", Epoch: 1}}, silent, now)
	g.Heard(instance("i", "n2", 1, 2, running))
	if waiting, _ := g.Waiting(); g.Get("i") != runs || len(waiting) != 0 {
		t.Errorf("the record is %v, and these wait for a node: %v", g.Get("i"), waiting)
	}
}

func orphanCalled(id string, policy pb.PolicyType) *pb.Instance {
	return orphaned(withPolicy(instance(id, "n1", 1, 2, running), policy), now)
}

func TestVoterDropsOrphansThatTheLeaderDoesNotHave(t *testing.T) {
	g := New("me")
	here := orphanCalled("here", pb.PolicyType_POLICY_TYPE_ALWAYS)
	g.VoterListed([]*pb.Instance{here, orphanCalled("stopped-long-ago", pb.PolicyType_POLICY_TYPE_ALWAYS)})
	theirs := []*pb.Instance{here}
	doubted := g.LeaderListed(theirs, nil)
	if g.Get("stopped-long-ago") == nil {
		t.Fatal("it was dropped when it was missing once: the leader may not know of the loss yet")
	}
	if doubted = g.LeaderListed(theirs, doubted); len(doubted) > 0 || g.Get("stopped-long-ago") != nil || g.Get("here") == nil {
		t.Fatalf("%v is missing for the first time, and %v is left", doubted, g.Orphans())
	}
	if waiting, _ := g.Waiting(); len(waiting) != 1 {
		t.Fatalf("%v wait for a node, want one instance", waiting)
	}
}

// If the leader fails now, the other voters must know the orphan.
func TestLeaderListsOrphansThatAreJustBeingStarted(t *testing.T) {
	g := New("me")
	o := orphanCalled("moving", pb.PolicyType_POLICY_TYPE_ALWAYS)
	g.VoterListed([]*pb.Instance{o})
	if call, err := g.Lead().Relocate(o, nil, onNode("n2")); call == nil || err != nil {
		t.Fatalf("it is not started: %v", err)
	}
	told := g.Orphans()
	if len(told) != 1 || told[0].GetNodeId() != "" || told[0].GetGeneration() != 2 {
		t.Fatalf("told of %v", told)
	}
	g.Heard(instance("moving", "n2", 2, 1, running))
	if told := g.Orphans(); len(told) > 0 {
		t.Fatalf("it already runs, but is listed as an orphan: %v", told)
	}
}

func TestLostInstancesAreForgottenLikeEndedOnes(t *testing.T) {
	g := New("me")
	for n := range maxLost + 10 {
		i := orphanCalled(fmt.Sprint(n), pb.PolicyType_POLICY_TYPE_NEVER)
		i.FinishedAt = timestamppb.New(now.Add(-time.Duration(n) * time.Second))
		g.VoterListed([]*pb.Instance{i})
	}
	g.VoterListed([]*pb.Instance{orphanCalled("waits", pb.PolicyType_POLICY_TYPE_ALWAYS)})
	g.ForgetLost(now)
	if n := len(g.Orphans()); n != maxLost+1 || g.Get(fmt.Sprint(maxLost)) != nil || g.Get("0") == nil {
		t.Fatalf("%d are left; the oldest is among them: %t", n, g.Get(fmt.Sprint(maxLost)) != nil)
	}
	g.ForgetLost(now.Add(KeepLost))
	if left := g.Orphans(); len(left) != 2 || g.Get("0") == nil || g.Get("waits") == nil {
		t.Fatalf("after an hour there are still %d", len(left))
	}
}

// The order was on its way when the node was declared lost. The node accepted the instance, learned
// of the loss from the same order, and answered that the instance is stopped. It then ran nowhere.
func TestStopBecauseOfALossIsNoStop(t *testing.T) {
	g := New("me")
	term := g.Lead()
	runs := instance("i", "n1", 1, 2, running)
	g.Heard(runs)
	call, err := term.Move("i", "n1", onNode("n2"))
	if err != nil {
		t.Fatal(err)
	}
	g.EpochsRaised([]*pb.Node{{NodeId: "n2", Epoch: 1}}, silent, now)
	if g.NodeAnswered(Position{"boot", 1}, instance("i", "n2", 2, 2, stopped)) {
		t.Error("the answer counts")
	}
	if term.Failed(call, &pb.StartFailure{}); g.Get("i") != runs {
		t.Errorf("it runs on n1, but its record is %v", g.Get("i"))
	}
}

// An instance that only a returning node knows starts again, unless it may have been stopped and
// forgotten since the node was lost.
func TestUnknownInstancesOfLostNodesCountOnlyForAWhile(t *testing.T) {
	for ago, want := range map[time.Duration]State{time.Minute: Waiting, 2 * KeepLost: Unknown} {
		lost := now.Add(-ago)
		for _, learned := range []time.Time{lost, now} {
			g := New("me")
			g.EpochsRaised([]*pb.Node{{NodeId: "n1", Epoch: 1, LostAt: timestamppb.New(lost)}}, silent, learned)
			g.ForgetLost(now)
			g.Heard(withPolicy(instance("a", "n1", 1, 2, running), pb.PolicyType_POLICY_TYPE_ALWAYS))
			if got := g.State("a"); got != want {
				t.Errorf("%s after the loss, the state is %v, want %v", ago, got, want)
			}
		}
	}
}

// Once, ps showed the second copy, but a stop only saw the lost one, and did nothing.
func TestRetriedStartCountsInsteadOfALostOne(t *testing.T) {
	g := New("me")
	g.EpochsRaised([]*pb.Node{{NodeId: "n1", Epoch: 1}}, silent, now)
	g.Heard(withPolicy(instance("a", "n1", 1, 2, running), pb.PolicyType_POLICY_TYPE_NEVER))
	lost, second := g.Orphans(), withPolicy(instance("a", "n2", 1, 2, running), pb.PolicyType_POLICY_TYPE_NEVER)
	second.NodeName = "second"
	g.Heard(second)
	g.VoterListed(lost)
	if got := g.Get("a"); len(lost) != 1 || got != second {
		t.Errorf("after %v, %v counts", lost, got)
	}
}

// In the storm 4187202330, a former voter got the orphan long before the epoch. As the leader, it
// then listed the instance as running on a node that no longer existed.
func TestOrphanThatArrivesBeforeTheLossHidesNothingAfterwards(t *testing.T) {
	g, i := New("me"), withPolicy(instance("a", "n1", 1, 2, running), pb.PolicyType_POLICY_TYPE_NEVER)
	g.Heard(i)
	g.VoterListed([]*pb.Instance{orphaned(i, now)})
	g.EpochsRaised([]*pb.Node{{NodeId: "n1", Epoch: 1}}, silent, now)
	if got := g.Shown("a"); got.GetStatus() != pb.InstanceStatus_INSTANCE_STATUS_LOST {
		t.Errorf("users see %v", got)
	}
}

// lostWithADuplicate returns a ledger in which an instance has moved from n1 to n2. n1 was lost
// before its copy was stopped.
func lostWithADuplicate() (g *Ledger, n1 *pb.Node) {
	g, n1 = New("me"), &pb.Node{NodeId: "n1", Epoch: 1, LostBootId: "boot", LostSeq: 5}
	g.NodeListed("n1", Position{"boot", 5}, []*pb.Instance{instance("a", "n1", 1, 2, running)})
	g.NodeListed("n2", Position{"boot", 5}, []*pb.Instance{instance("a", "n2", 2, 2, running)})
	g.EpochsRaised([]*pb.Node{n1}, silent, now)
	return g, n1
}

// In the storm 1941166244, stopped instances ran again after a power failure. The voters' files had
// their duplicates on a revoked node, but no record of the stop.
func TestCopyOfALostNodeRevivesNoEndedInstance(t *testing.T) {
	for name, reported := range map[string][]*pb.Instance{"stopped": {instance("a", "n2", 2, 3, stopped)}, "forgotten": nil} {
		g, n1 := lostWithADuplicate()
		g.NodeListed("n2", Position{"boot", 6}, []*pb.Instance{instance("a", "n2", 2, 3, stopped)})
		g.NodeListed("n2", Position{"boot", 7}, reported)
		at, all := g.CopyOf("n1")
		restarted := New("me")
		restarted.NodeListed("n1", at, all)
		restarted.EpochsRaised([]*pb.Node{n1}, silent, now)
		if i := restarted.Get("a"); i != nil {
			t.Errorf("%s: %v", name, i)
		}
	}
}

// A former voter doesn't hear that n2 stops the instance.
func TestCopyOlderThanTheLossRevivesNoDuplicateOfALostNode(t *testing.T) {
	g, _ := lostWithADuplicate()
	g.EpochsRaised([]*pb.Node{{NodeId: "n2", Epoch: 1, LostBootId: "boot", LostSeq: 6}}, silent, now)
	if i := g.Get("a"); i != nil {
		t.Errorf("%v", i)
	}
}

// A former voter had last heard that an instance was being moved. It was stopped long ago.
func TestOutdatedCopiesOfAMoveReviveNothing(t *testing.T) {
	for _, order := range [][]string{{"from", "to"}, {"to", "from"}} {
		g := New("me")
		always := pb.PolicyType_POLICY_TYPE_ALWAYS
		g.NodeListed("from", Position{"boot", 5}, []*pb.Instance{withPolicy(instance("i", "from", 1, 2, running), always)})
		g.NodeListed("to", Position{"boot", 5}, []*pb.Instance{
			withPolicy(instance("i", "to", 2, 1, pb.InstanceStatus_INSTANCE_STATUS_STARTING), always),
		})
		for _, id := range order {
			g.EpochsRaised([]*pb.Node{{NodeId: id, Epoch: 1, LostBootId: "boot", LostSeq: 90}}, silent, now)
		}
		if i := g.Get("i"); i != nil {
			t.Errorf("after the loss of %v, the instance is %v", order, i)
		}
	}
}

// In seed 20021 of the simulation, a restarted voter accepted a journal that the leader rejected.
func TestRecordsOfARejectedJournalBecomeNoOrphans(t *testing.T) {
	g := New("me")
	stoppedSince := withPolicy(instance("i", "n1", 1, 2, running), pb.PolicyType_POLICY_TYPE_ALWAYS)
	g.JournalHeard("n1", &pb.JournalState{Version: 7, Recovered: true})
	g.NodeListed("n1", Position{"next boot", 1}, []*pb.Instance{stoppedSince})
	g.EpochsRaised([]*pb.Node{{NodeId: "n1", Epoch: 1, LostBootId: "boot", LostSeq: 90}}, func(string) bool { return true }, now)
	g.NodeListed("n1", Position{"next boot", 1}, []*pb.Instance{stoppedSince}) // it doesn't know its new epoch yet
	if i := g.Get("i"); i != nil {
		t.Errorf("the instance is %v", i)
	}
}

// In seed 1000017 of the simulation, a node returned with a sound journal before the next leader
// had learned of its loss. That leader took the journal for the reason, and forgot the instances.
func TestRecordsOfAnAcceptedJournalBecomeOrphans(t *testing.T) {
	g := New("me")
	ran := withPolicy(instance("i", "n1", 1, 2, running), pb.PolicyType_POLICY_TYPE_ALWAYS)
	g.JournalHeard("n1", &pb.JournalState{Version: 7, Recovered: true})
	g.NodeListed("n1", Position{"next boot", 1}, []*pb.Instance{ran})
	g.EpochsRaised([]*pb.Node{{NodeId: "n1", Epoch: 1, LostBootId: "boot", LostSeq: 90}}, func(string) bool { return true }, now)
	g.NodeListed("n1", Position{"next boot", 1}, []*pb.Instance{ran})
	g.JournalAccepted("n1")
	if at := g.Position("n1"); at != (Position{}) {
		t.Errorf("the position is %v, so the node would not send its list again", at)
	}
	g.NodeListed("n1", Position{"next boot", 1}, []*pb.Instance{ran})
	if waiting, _ := g.Waiting(); len(waiting) != 1 {
		t.Errorf("%v wait for a node, want the instance", waiting)
	}
}

// A node returned right after its loss, and reported to a voter that had not seen that commit yet.
// The voter dropped the instances, and the next leader didn't know them.
func TestVoterKeepsAJournalThatItCouldCheck(t *testing.T) {
	g := New("me")
	ran := withPolicy(instance("i", "n1", 1, 2, running), pb.PolicyType_POLICY_TYPE_ALWAYS)
	g.JournalHeard("n1", &pb.JournalState{Version: 7})
	g.NodeListed("n1", Position{"boot", 90}, []*pb.Instance{ran})
	g.JournalHeard("n1", &pb.JournalState{Version: 7, Recovered: true})
	g.NodeListed("n1", Position{"next boot", 1}, []*pb.Instance{ran})
	g.EpochsRaised([]*pb.Node{{NodeId: "n1", Epoch: 1, LostBootId: "boot", LostSeq: 90}}, func(string) bool { return true }, now)
	if waiting, _ := g.Waiting(); len(waiting) != 1 {
		t.Errorf("%v wait for a node, want the instance", waiting)
	}
}

func TestRowOfLossesEndsOnANodeThatSurvives(t *testing.T) {
	for survived, want := range map[time.Duration][]string{time.Minute: {"n2", "n1"}, rowEndsAfter: {"n1"}} {
		g := New("me")
		g.EpochsRaised([]*pb.Node{{NodeId: "n1", Epoch: 1}}, silent, now)
		i := withPolicy(instance("a", "n1", 3, 2, running), pb.PolicyType_POLICY_TYPE_ALWAYS)
		i.LostNodeIds, i.PlacedAt = []string{"n1", "n2"}, timestamppb.New(now.Add(-survived))
		if g.Heard(i); !slices.Equal(g.Get("a").GetLostNodeIds(), want) {
			t.Errorf("after %s, it has lost %v, want %v", survived, g.Get("a").GetLostNodeIds(), want)
		}
	}
}

// Several goroutines read the epochs and apply them, so an older list may arrive last.
func TestEarlierEpochDoesNotGiveALostNodeItsInstancesBack(t *testing.T) {
	g := New("me")
	i := withPolicy(instance("i", "n1", 1, 2, running), pb.PolicyType_POLICY_TYPE_ALWAYS)
	i.NodeEpoch = 1
	for _, epoch := range []uint64{2, 1} {
		g.EpochsRaised([]*pb.Node{{NodeId: "n1", Epoch: epoch}}, silent, now)
	}
	g.NodeListed("n1", Position{"boot", 5}, []*pb.Instance{i})
	if got := g.Get("i"); got.GetNodeId() == "n1" {
		t.Errorf("the record is %v", got)
	}
}
