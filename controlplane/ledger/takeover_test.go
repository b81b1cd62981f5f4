package ledger

import (
	"slices"
	"testing"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestOnlyOneVersionOfAProcessIsCleared(t *testing.T) {
	version := func(id string, revision uint64, status pb.InstanceStatus, replaces ...string) *pb.Instance {
		i := instance(id, "node of "+id, 1, revision, status)
		i.Spec = &pb.InstanceSpec{
			Name: "web", Process: true, Volume: "/", OnPartition: pb.OnPartition_ON_PARTITION_STOP, Replaces: replaces,
		}
		return i
	}
	g := New("me")
	term, old := g.Lead(), version("old", 1, running)
	var held []string
	asks := func(id string, want bool, why string) {
		t.Helper()
		cleared, _ := term.Judge(Waits{
			Outdating: func(*pb.Instance) *pb.Step { return nil },
			NodeID:    "node of " + id, Generations: map[string]uint64{id: 1}, Ended: func(string, uint64) bool { return false },
			Hold: func(i *pb.Instance) { held = append(held, i.GetInstanceId()) },
		}, now)
		if len(cleared) > 0 != want {
			t.Fatalf("%s: cleared %v, but %s", id, cleared, why)
		}
	}
	g.Heard(old, version("new", 1, startingStatus, "old"))
	asks("new", false, "the old one runs")
	term.Held(old, now.Add(-time.Second))
	asks("new", true, "the old one rests")
	asks("old", false, "the new one runs")
	g.Heard(version("new", 2, stopped, "old"))
	asks("old", true, "the new one has failed")
	g.Heard(version("third", 1, startingStatus, "old"))
	term.Held(old, now.Add(-time.Second))
	asks("third", false, "that answer is from before the old one ran again")
	if !slices.Equal(held, []string{"old", "old"}) {
		t.Errorf("held %v", held)
	}

	// A process that crashed during a deploy once stayed down until its successor was compiled.
	g.Heard(version("third", 2, stopped, "old"))
	next := version("fourth", 1, startingStatus, "old")
	_, _, err := term.Start(Start{IDs: []string{"fourth"}, Spec: next.GetSpec(), Choose: onNode(next.GetNodeId())}, now)
	if err != nil {
		t.Fatal(err)
	}
	g.Heard(next)
	asks("old", true, "the new one still compiles")
	asks("fourth", false, "the old one runs again")
	asks("old", false, "the new one is ready")
	term = g.Lead()
	asks("old", false, "an earlier leader may have cleared the new one")
}
