package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// balance returns where instances run after the moves. Each word is NAME:NODE, or NAME:NODE:HOME
// after a drain. Names with p are processes, with s use SQL, and with l need the label of node b.
func balance(words []string, edit func([]Candidate)) []string {
	h := smallHosts{fact.NewIndex()}
	var residents []Resident
	drained := slices.ContainsFunc(words, func(w string) bool { return strings.Count(w, ":") == 2 })
	for _, word := range words {
		part := strings.Split(word+":", ":")
		spec := fact.WithDefaults(&pb.InstanceSpec{Name: part[0], Http: []*pb.HTTPRoute{{Path: "/"}}})
		if strings.Contains(part[0], "p") {
			spec = process(part[0], 150)
		}
		if strings.Contains(part[0], "s") {
			granted(spec, "sql")
		}
		if strings.Contains(part[0], "l") {
			spec.Constraints = map[string]string{"disk": "ssd"}
		}
		residents = append(residents,
			Resident{Instance: h.run(part[1], spec, 0), Costly: spec.GetProcess(), Home: part[2], Fixed: drained && part[2] == ""})
	}
	nodes := h.withData("a", "b", "c", "d")
	for n := range nodes {
		nodes[n].Instances = h.Usage(nodes[n].NodeID).Instances
	}
	if nodes[1].Labels = map[string]string{"disk": "ssd"}; edit != nil {
		edit(nodes)
	}
	for _, m := range Balance(nodes, residents) {
		m.Instance.NodeId = m.ToID
	}
	var after []string
	for _, r := range residents {
		after = append(after, r.Instance.GetSpec().GetName()+":"+r.Instance.GetNodeId())
	}
	return after
}

// Node a has no data, and d leads the databases.
//
//nolint:dupword // equal words are copies of an instance
func TestInstancesMoveOnlyForAGain(t *testing.T) {
	for name, c := range map[string]struct {
		before, after string
		edit          func([]Candidate)
	}{
		"copies spread":                     {before: "w:a w:a w:a w:b", after: "w:a w:d w:c w:b"},
		"apps spread":                       {before: "w:a x:a y:b z:c", after: "w:d x:a y:b z:c"},
		"a handler moves before a process":  {before: "p:a w:a", after: "p:a w:b"},
		"processes spread":                  {before: "p1:a p2:a", after: "p1:b p2:a"},
		"a process goes to its data":        {before: "ps:a", after: "ps:d"},
		"it doesn't follow the leader":      {before: "ps:b", after: "ps:b"},
		"a leader with room keeps its apps": {before: "ps1:d ps2:d", after: "ps1:d ps2:d"},
		"a full leader gives to a voter":    {before: "ps1:d ps2:d ps3:d", after: "ps1:b ps2:d ps3:d"},
		"labels hold":                       {before: "l:b l:b", after: "l:b l:b"},
		"a handler returns":                 {before: "w:a:b", after: "w:b"},
		"but not to another copy":           {before: "w:a:b w:b", after: "w:a w:b"},
		"a lone process stays":              {before: "ps:b:d", after: "ps:b"},
		"a process that shares returns":     {before: "p1:b:c p2:b", after: "p1:c p2:b"},
		"one return makes way for another":  {before: "ps:d:c ps:b:d ps:b", after: "ps:c ps:d ps:b"},
		"a larger host is no gain":          {"p:a", "p:a", func(n []Candidate) { n[1].MaxMemory *= 8 }},
		"hosts in trouble get nothing": {"p:a p:a", "p:a p:a", func(n []Candidate) {
			n[1].Sick, n[2].Crowded, n[3].MaxMemory = true, true, 100*mib
		}},
	} {
		if got := strings.Join(balance(strings.Fields(c.before), c.edit), " "); got != c.after {
			t.Errorf("%s: got %s, want %s", name, got, c.after)
		}
	}
}

func TestRepeatedRebalancesComeToRest(t *testing.T) {
	random, again := rand.New(rand.NewPCG(1, 1)), 0
	for range 200 {
		var words []string
		for range 6 + random.IntN(18) {
			kind := []string{"w", "s", "p", "ps"}[random.IntN(4)]
			words = append(words, fmt.Sprintf("%s%d:%c", kind, random.IntN(4), 'a'+random.IntN(4)))
		}
		sizes := random.Perm(8)
		resize := func(nodes []Candidate) {
			for n := range nodes {
				nodes[n].MaxMemory = uint64(sizes[n]+1) * 400 * mib
			}
		}
		first := balance(words, resize)
		second := balance(first, resize)
		if third := balance(second, resize); !slices.Equal(second, third) {
			t.Errorf("%v still moves to %v", second, third)
		}
		if !slices.Equal(first, second) {
			again++
		}
	}
	t.Logf("%d of 200 needed a second rebalance", again)
}
