package cluster

import (
	"testing"
)

func TestMemberIsOneOfMembers(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 2) // with one voter
	for _, n := range nodes {
		for _, want := range n.Members() {
			if got, known := n.Member(want.NodeID); !known || got != want {
				t.Errorf("%s: got %+v, want %+v", n.cfg.NodeName, got, want)
			}
		}
		if got, known := n.Member("unknown"); known {
			t.Errorf("%s knows %+v", n.cfg.NodeName, got)
		}
	}
}
