package placement

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// withData returns nodes of which all but a are voters. c leads the keys, and d the databases.
func (h smallHosts) withData(names ...string) []Candidate {
	nodes := h.nodes(names...)
	for n := range nodes {
		nodes[n].Capabilities = append(nodes[n].Capabilities, "data")
		if nodes[n].NodeID != "a" {
			nodes[n].Data = &Data{
				Groups:  map[string]capability.Group{"kv": capability.KeysGroup, "sql": capability.DatabasesGroup},
				Leaders: map[capability.Group]string{capability.KeysGroup: "c", capability.DatabasesGroup: "d"},
			}
		}
	}
	return nodes
}

func granted(spec *pb.InstanceSpec, providers ...string) *pb.InstanceSpec {
	for _, id := range providers {
		spec.Grants = append(spec.Grants, &pb.Grant{CapabilityId: id, ProviderType: "data"})
	}
	return spec
}

func TestGuestsPreferTheLeaderOfTheirDataAndThenVoters(t *testing.T) {
	withVolume := process("app", 190)
	withVolume.Volume = "/data"
	for name, c := range map[string]struct {
		spec *pb.InstanceSpec
		want string // the nodes of one app after another
	}{
		"no data":            {process("app", 190), "abcd"},
		"an external server": {granted(process("app", 190), "postgres"), "abcd"},
		"keys":               {granted(process("app", 190), "kv"), "ccbd"},
		"a volume":           {withVolume, "ddbc"},
		"until all are full": {granted(process("app", 190), "kv", "sql"), "dd" + "bcbcbcd" + "aaa" + "abcd"},
		"many small ones":    {granted(process("app", 1), "sql"), strings.Repeat("d", 12) + "bc"},
	} {
		h := smallHosts{fact.NewIndex()}
		nodes, got := h.withData("a", "b", "c", "d"), ""
		for range c.want {
			id, err := occupy(nodes, &pb.Instance{Spec: c.spec}, nil, h.gauge())
			if err != nil {
				t.Fatal(name, err)
			}
			got += id
		}
		if got != c.want {
			t.Errorf("%s: placed on %s, want %s", name, got, c.want)
		}
	}
}

func TestReplicasWithDataSpread(t *testing.T) {
	chosen, err := Place(smallHosts{fact.NewIndex()}.withData("a", "b", "c", "d"), granted(process("app", 1), "sql"), 5)
	got := ""
	for _, n := range chosen {
		got += n.ID
	}
	if got != "dbcad" {
		t.Errorf("placed on %s (%v), want dbcad", got, err)
	}
}

func TestNewVersionStaysOnItsNode(t *testing.T) {
	uses := func(purpose string) bool {
		return Crowded(&pb.MemoryBudget{Limit: 780, Purposes: map[string]int64{"node": 100, purpose: 500}})
	}
	for name, c := range map[string]struct {
		change func(own, leader *Candidate)
		want   string
	}{
		"beside an empty leader":   {func(_, _ *Candidate) {}, "b"},
		"with large caches":        {func(own, _ *Candidate) { own.Crowded = uses("caches") }, "b"},
		"without room to compile":  {func(own, _ *Candidate) { own.Crowded = uses("code") }, "d"},
		"the leader has none":      {func(own, leader *Candidate) { own.Crowded, leader.Crowded = true, true }, "c"},
		"another replica is there": {func(own, _ *Candidate) { own.SameName = 1 }, "d"},
		"its objects have moved":   {func(_, leader *Candidate) { leader.Wanted = 3 }, "d"},
		"on a bad disk":            {func(own, _ *Candidate) { own.Sick = true }, "d"},
	} {
		h := smallHosts{fact.NewIndex()}
		next := granted(process("app", 100), "sql")
		next.Replaces = []string{h.run("b", process("app", 100), 0).GetInstanceId()}
		nodes := h.withData("a", "b", "c", "d")
		c.change(&nodes[1], &nodes[3])
		if got, err := occupy(nodes, &pb.Instance{Spec: next}, nil, h.gauge()); got != c.want {
			t.Errorf("%s: placed on %s (%v), want %s", name, got, err, c.want)
		}
	}
}

// Only b has room for the large process. If b is elected, the small one may take that room.
func TestFailoverIsCheckedForEachNextLeader(t *testing.T) {
	h := smallHosts{fact.NewIndex()}
	records := []*pb.Instance{
		h.run("b", process("one", 200), 0), h.run("c", process("two", 100), 0),
		h.run("d", granted(process("small", 150), "sql"), 0), h.run("d", process("large", 500), 0),
	}
	nodes := h.withData("b", "c", "d")
	nodes[1].MaxMemory = 550 * mib
	if warning := CheckFailover(nodes, records, h.gauge(), func(string) bool { return true }); !strings.Contains(warning, "large") {
		t.Errorf("the warning is %q, want one about the large process", warning)
	}
}
