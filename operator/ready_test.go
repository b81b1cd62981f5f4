package operator

import (
	"testing"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Whoever restarts hosts goes on to the next voter as soon as this node is ready.
func TestNodeThatIsAboutToVoteIsNotReady(t *testing.T) {
	t.Parallel()
	n := startNode(t, "d", 1)
	for _, absent := range []bool{true, false} {
		n.started = time.Now()
		err := n.Ready(t.Context(), &pb.GetClusterStatusResponse{
			Voters: []string{"a", "b", "c"}, Copies: []*pb.DataCopies{{Lacking: []*pb.LackingCopy{{Absent: absent}}}},
		})
		if (err != nil) != absent {
			t.Errorf("a voter is absent: %t; got %v", absent, err)
		}
	}
}
