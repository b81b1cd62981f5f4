package providers

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// tableOn returns the table of a cluster in which one provider runs on all nodes and one on every
// tenth.
func tableOn(nodes int) table {
	var all, some []cluster.Member
	for n := range nodes {
		m := cluster.Member{NodeID: fmt.Sprint("node-", n), RPCAddr: fmt.Sprint("10.0.0.1:", n)}
		all = append(all, m)
		if n%10 == 0 {
			some = append(some, m)
		}
	}
	return table{
		providers: []*pb.Provider{rig.Provider("everywhere", "http", "direct:"), rig.Provider("some", "http", "direct:")},
		places:    map[string]places{"everywhere": placesAt(all), "some": placesAt(some)},
	}
}

func TestJoiningNodeChangesTheProvidersOfFewOthers(t *testing.T) {
	before, after := tableOn(300), tableOn(301) // the last one runs both providers
	changed, used := 0, map[string]int{}
	for n := range 300 {
		id := fmt.Sprint("node-", n)
		if !proto.Equal(before.of(id), after.of(id)) {
			changed++
		}
		places := before.of(id).GetPlaces()
		if own := places["everywhere"].GetNodes(); len(own) != 1 || own[0].GetNodeId() != id {
			t.Fatalf("%s runs the provider, but would use %v", id, own)
		}
		if n%10 == 0 {
			continue
		}
		if some := places["some"].GetNodes(); len(some) != mostPlaces {
			t.Fatalf("%s knows %d places", id, len(some))
		}
		for _, p := range places["some"].GetNodes() {
			used[p.GetNodeId()]++
		}
	}
	if changed > 200 { // 270 * mostPlaces / 31 on average
		t.Errorf("a node joined, and %d of 300 others need a new table", changed)
	}
	for id, n := range used {
		if n > 6*270*mostPlaces/30 {
			t.Errorf("%d of 270 nodes use %s; want about %d", n, id, 270*mostPlaces/30)
		}
	}
	if len(used) < 25 {
		t.Errorf("only %d of 30 places are used", len(used))
	}
}

func TestEveryNodeKnowsAllReplicasOfTheKeys(t *testing.T) {
	table := tableOn(9)
	table.providers[0] = rig.Provider("everywhere", "kv", "raft:")
	if got := table.of("node-1").GetPlaces()["everywhere"].GetNodes(); len(got) != 9 {
		t.Errorf("it knows only %v", got)
	}
}
