package raftgroup

import (
	"os"
	"path/filepath"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestCopyIsReleasedOnlyIfNothingHasChangedSinceItWasDescribed(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(n testNode, was *pb.DataCopy){
		"nothing":            func(testNode, *pb.DataCopy) {},
		"it is wanted again": func(n testNode, _ *pb.DataCopy) { n.Follow(founding(2, n.at)) },
		"its log has grown":  func(_ testNode, was *pb.DataCopy) { was.LastIndex-- },
		"a newer founding":   func(_ testNode, was *pb.DataCopy) { was.Generation-- },
		"it is founding":     func(n testNode, _ *pb.DataCopy) { n.Current().Pending = true },
	} {
		n := newNode(t, "a")
		n.join(t, founding(2, n.at))
		n.join(t, founding(2, &placeOf{NodeId: "b"}))
		was, log := n.Copy(), filepath.Join(n.cfg.Dir, n.Current().Dir, "raft.db")
		change(n, was)
		err := n.Release(was)
		must(t, n.follow(t.Context())) // which must not create a new copy
		_, missing := os.Stat(log)
		if want := name == "nothing"; (err == nil) != want || (missing != nil) != want || n.guard.Abstains() != want {
			t.Errorf("%s: Release returns %v, the log gives %v, and the mark is %+v", name, err, missing, n.guard.Mark())
		}
	}
}

func TestCopyOfAnEarlierFoundingMustStay(t *testing.T) {
	t.Parallel()
	n, other := newNode(t, "a"), &placeOf{NodeId: "b"}
	if c := n.Copy(); c != nil {
		t.Errorf("a new node has the copy %v", c)
	}
	for _, step := range []struct {
		wanted          *pb.ReplicaGroup
		leftover, stays bool
	}{
		{founding(1, n.at), false, false},
		{founding(1, other), true, false},
		{&pb.ReplicaGroup{Generation: 2, FounderId: "b", Voters: []*placeOf{other}}, true, true},
	} {
		n.join(t, step.wanted)
		if has, err := n.Leftover(); has != step.leftover || (err != nil) != step.stays {
			t.Errorf("%+v: got %t, %v", step, has, err)
		}
	}
}
