package feature

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestWhichOldNodesHoldUpAFeature(t *testing.T) {
	const allowed, upgrade, remove = "<nil>", "upgrade all nodes first", "upgrade or remove it first"
	current := &pb.Node{Name: "n1", Capabilities: Names()}
	for _, c := range []struct {
		old               *pb.Node
		usually, withData string
	}{
		{&pb.Node{State: pb.NodeState_NODE_STATE_ACTIVE}, upgrade, upgrade},
		{&pb.Node{State: pb.NodeState_NODE_STATE_DRAINING}, upgrade, upgrade},
		{&pb.Node{State: pb.NodeState_NODE_STATE_LOST}, allowed, remove},
		{&pb.Node{State: pb.NodeState_NODE_STATE_ACTIVE, GivenUp: true}, allowed, remove},
		{&pb.Node{State: pb.NodeState_NODE_STATE_LEFT}, allowed, allowed},
	} {
		for f, want := range map[Feature]string{Trials: c.usually, EarlierResults: c.withData} {
			if got := fmt.Sprint(f.Require(current, c.old)); !strings.Contains(got, want) {
				t.Errorf("%s beside the old node {%v}: %s, want %s", f.Text, c.old, got, want)
			}
		}
	}
}

// The previous release takes a node without one of its names for an old one.
func TestNodesRegisterTheNamesOfThePreviousRelease(t *testing.T) {
	table, err := exec.Command("git", "show", "08e7be56:cluster/feature/table.go").Output()
	if err != nil {
		t.Skipf("this copy of the source has no history, so it lacks commit 08e7be56: %v", err)
	}
	var names []string
	for _, m := range regexp.MustCompile(`declare\("([^"]+)"`).FindAllSubmatch(table, -1) {
		if names = append(names, string(m[1])); !slices.Contains(Names(), string(m[1])) {
			t.Errorf("nodes don't register %s", m[1])
		}
	}
	if TooOld(names) || Current(names) || !Current(Names()) {
		t.Errorf("the release is too old: %t, and current: %t", TooOld(names), Current(names))
	}
}
