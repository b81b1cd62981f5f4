package ledger

import (
	"testing"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestInstancesThatMustNotRunTwiceWaitForEachOther(t *testing.T) {
	const cleared, superseded, waits = "cleared", "superseded", "waits"
	on := func(node string, generation uint64, status pb.InstanceStatus) *pb.Instance {
		return instance("i", node, generation, 2, status)
	}
	copies := func(all ...*pb.Instance) []*pb.Instance { return all }
	for name, test := range map[string]struct {
		known []*pb.Instance
		stops bool
		want  string
	}{
		"the only copy":                  {copies(on("n1", 2, running)), false, cleared},
		"unknown":                        {nil, false, waits},
		"about to be stopped":            {copies(on("n1", 2, running)), true, waits},
		"stopped elsewhere":              {copies(on("n2", 1, stopped)), false, superseded},
		"runs elsewhere":                 {copies(on("n2", 3, running)), false, superseded},
		"starts elsewhere":               {copies(on("n2", 3, startingStatus)), false, waits},
		"another copy is to be stopped":  {copies(on("n1", 2, running), on("n2", 2, running)), false, waits},
		"starts, and another copy runs":  {copies(on("n1", 2, startingStatus), on("n2", 2, running)), false, superseded},
		"starts, and another one starts": {copies(on("n1", 2, startingStatus), on("n2", 1, startingStatus)), false, waits},
	} {
		t.Run(name, func(t *testing.T) {
			g := New("me")
			term := g.Lead()
			g.Heard(test.known...)
			if test.stops {
				term.StopsBegan(test.known)
			}
			got := waits
			may, not := term.Judge(Waits{NodeID: "n1", Generations: map[string]uint64{"i": 2},
				Ended: func(string, uint64) bool { return false }}, now)
			if len(may) > 0 {
				got = cleared
			} else if len(not) > 0 {
				got = superseded
			}
			if got != test.want {
				t.Errorf("generation 2 on n1 is %s, want %s", got, test.want)
			}
		})
	}
}

// The simulation found that, after a change of the leader, copies of several moves waited for each
// other.
func TestLatestOfSeveralWaitingCopiesMayRun(t *testing.T) {
	g := New("me")
	term := g.Lead()
	g.Heard(instance("i", "n1", 1, 2, pb.InstanceStatus_INSTANCE_STATUS_RESTARTING), instance("i", "n2", 2, 1, startingStatus),
		instance("i", "n3", 3, 1, startingStatus))
	asks := func(node string, generation uint64, at time.Time) bool {
		cleared, superseded := term.Judge(Waits{NodeID: node, Generations: map[string]uint64{"i": generation},
			Ended: func(string, uint64) bool { return false }}, at)
		if len(superseded) > 0 {
			t.Errorf("%s has to drop it, but no other node runs it", node)
		}
		return len(cleared) > 0
	}
	if asks("n3", 3, now) || asks("n1", 1, now) || asks("n3", 3, now) || asks("n2", 2, now) {
		t.Fatal("it may run before all others have asked")
	}
	if !asks("n3", 3, now) {
		t.Fatal("all copies wait")
	}
	g.Heard(instance("i", "n4", 4, 1, startingStatus))
	asks("n1", 1, now)
	asks("n2", 2, now)
	if asks("n3", 3, now); asks("n4", 4, now) {
		t.Error("n3 asked again, but the permission may still be on its way")
	}
	if asks("n3", 3, now.Add(time.Minute)); !asks("n4", 4, now.Add(time.Minute)) {
		t.Error("n3 waits again, so n4 may run it")
	}
}

// The leader told a moved schedule to give way, heard that it was running, and stopped the other
// copy, too.
func TestMovedScheduleDoesNotGiveWayToItsOldCopy(t *testing.T) {
	g := New("me")
	term := g.Lead()
	moved := instance("i", "n2", 2, 1, startingStatus)
	moved.Spec = &pb.InstanceSpec{Schedule: "@hourly"}
	g.Heard(instance("i", "n1", 1, 2, running), moved)
	cleared, superseded := term.Judge(Waits{NodeID: "n2", Generations: map[string]uint64{"i": 2},
		Ended: func(string, uint64) bool { return false }}, now)
	if len(cleared)+len(superseded) > 0 {
		t.Errorf("it doesn't wait: cleared %v, superseded %v", cleared, superseded)
	}
}
