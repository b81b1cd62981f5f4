package operator

import (
	"fmt"
	"strings"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestCopyIsReleasedOnlyIfAllVotersAgreeAndHaveEverything(t *testing.T) {
	state := func(id string) *pb.RaftState {
		return &pb.RaftState{NodeId: id, NodeName: id, Copies: []*pb.DataCopy{{
			Group: "keys", Generation: 1, FounderId: "a", LeaderId: "a", LastIndex: 9, CommittedIndex: 9,
			VoterIds: []string{"c", "a", "b"},
		}}}
	}
	same := func(*pb.DataCopy) {}
	for _, test := range []struct {
		name, self string
		voters     int
		change     func(*pb.DataCopy)
		want       string
	}{
		{"three good copies", "d", 3, same, "<nil>"},
		{"five are configured", "d", 5, same, "only 3 of 5"},
		{"it votes again", "a", 3, same, "chosen again"},
		{"it is still a member", "d", 3, func(c *pb.DataCopy) { c.StandbyIds = []string{"d"} }, "changing"},
		{"a newer leader has other voters", "d", 3, func(c *pb.DataCopy) { c.VoterIds[1] = "e" }, "changing"},
		{"one has no vote yet", "d", 3, func(c *pb.DataCopy) { c.VoterIds, c.StandbyIds = c.VoterIds[1:], c.VoterIds[:1] }, "changing"},
		{"no leader", "d", 3, func(c *pb.DataCopy) { c.LeaderId = "" }, "changing"},
		{"founded again", "d", 3, func(c *pb.DataCopy) { c.Generation++ }, "another founding"},
		{"restored on new hosts", "d", 3, func(c *pb.DataCopy) { c.FounderId = "b" }, "another founding"},
		{"an older disk was put back", "d", 3, func(c *pb.DataCopy) { c.LastIndex-- }, "c lacks"},
		{"damage", "d", 3, func(c *pb.DataCopy) { c.Damage = []*pb.Damage{{}} }, "c lacks"},
	} {
		confirmed := []*pb.RaftState{state("a"), state("b"), state("c")}
		test.change(confirmed[2].GetCopies()[0])
		if err := checkRelease(state(test.self), confirmed, test.voters); !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s: %v, want %q", test.name, err, test.want)
		}
	}
}
