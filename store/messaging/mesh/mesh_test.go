package mesh

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/cluster"
)

func TestVotersRunTheMessagingServers(t *testing.T) {
	for _, c := range []struct{ members, want string }{
		{"a", "a"},
		{"a b*", "a b"},
		{"d* c b a", "a b d"},
		{"a b c* d* e*", "c d e"},
		{"a b* c* d* e* f* g", "b c d e f"},
		{"a! b*! c*! d e", "d e"}, // only two survive
		{"a b*! c* d* e*", "c d e"},
	} {
		var members []cluster.Member
		for _, m := range strings.Fields(c.members) {
			state := "alive"
			if strings.HasSuffix(m, "!") {
				state = "dead"
			}
			members = append(members, cluster.Member{
				NodeID: m[:1], Voter: strings.Contains(m, "*"), State: state,
			})
		}
		var got []string
		for _, m := range servingNodes(members) {
			got = append(got, m.NodeID)
		}
		slices.Sort(got)
		if fmt.Sprint(got) != "["+c.want+"]" {
			t.Errorf("%s: %v, want %s", c.members, got, c.want)
		}
	}
}
