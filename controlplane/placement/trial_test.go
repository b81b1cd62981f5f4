package placement

import (
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/feature"
)

func TestTrialGoesToAVoterWithRoomAndPrefersTheAppsHost(t *testing.T) {
	data, current := &Data{Leaders: map[capability.Group]string{capability.DatabasesGroup: "leader"}}, feature.Names()
	var got []string
	for _, c := range ForTrial([]Candidate{
		{NodeID: "agent", Capabilities: current},
		{NodeID: "old", Data: data},
		{NodeID: "dead", Data: data, Capabilities: current, Refusal: "it is not alive"},
		{NodeID: "draining", Data: data, Capabilities: current, Refusal: Draining},
		{NodeID: "sick", Data: data, Capabilities: current, Sick: true},
		{NodeID: "full home", Data: data, Capabilities: current, Memory: 800, MaxMemory: 1000},
		{NodeID: "empty", Data: data, Capabilities: current, MaxMemory: 1000},
		{NodeID: "leader", Data: data, Capabilities: current, Memory: 100},
		{NodeID: "home", Data: data, Capabilities: current, Memory: 700, MaxMemory: 1000},
	}, 300, []string{"full home", "home", "agent"}) {
		got = append(got, c.NodeID)
	}
	if want := []string{"home", "leader", "empty", "full home", "sick", "draining"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
