package cluster

import (
	"fmt"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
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

// The leader looks up members for each instance, so that must not depend on their number.
func BenchmarkMember(b *testing.B) {
	for _, nodes := range []int{10, 1000} {
		b.Run(fmt.Sprint(nodes, " nodes"), func(b *testing.B) {
			c := founded(b, 1)[0]
			for n := range nodes {
				hear(b, c.roster, stateAlive, &pb.GossipMeta{Name: fmt.Sprint("host-", n)})
			}
			b.ReportAllocs()
			for b.Loop() {
				c.Member("7")
			}
		})
	}
}
