package placement

import (
	"errors"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func preview(name string, stated uint64) *pb.InstanceSpec {
	spec := process(name, stated)
	spec.PreviewOf = "shop"
	return spec
}

func TestOnlyPreviewsThatMakeEnoughRoomAreVictims(t *testing.T) {
	h := smallHosts{fact.NewIndex()}
	h.run("a", process("blog", 250), 0)
	h.run("a", preview("large", 400), 0)
	h.run("a", preview("small", 100), 0)
	h.run("b", process("wiki", 450), 0)
	h.run("b", preview("first", 150), 0)
	h.run("b", preview("second", 150), 0)
	for name, c := range map[string]struct {
		spec *pb.InstanceSpec
		onA  func(*Candidate)
		want string
	}{
		"one is enough":      {spec: process("shop", 300), want: "large"},
		"both must go":       {spec: process("shop", 500), want: "large small"},
		"nothing helps":      {spec: process("shop", 600)},
		"for a preview":      {spec: preview("new", 300)},
		"a drained node":     {process("shop", 300), func(c *Candidate) { c.Refusal = "it is draining" }, "first second"},
		"a bad disk":         {process("shop", 300), func(c *Candidate) { c.Sick = true }, "first second"},
		"a copy on the node": {process("shop", 100), func(c *Candidate) { c.SameName = 1 }, "first"},
	} {
		nodes := h.nodes("a", "b")
		if c.onA != nil {
			c.onA(&nodes[0])
		}
		_, err := Place(nodes, c.spec, 1)
		refusal, ok := errors.AsType[*Unplaceable](err)
		if !ok {
			t.Fatalf("%s: %v", name, err)
		}
		var got []string
		for _, i := range refusal.Victims(h.OnNode, h.gauge()) {
			got = append(got, i.GetSpec().GetName())
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: the victims are %q, want %q", name, got, c.want)
		}
	}
}

func TestPreviewsTakeNoRoomFromAFailover(t *testing.T) {
	h := smallHosts{fact.NewIndex()}
	h.run("a", process("shop", 500), 0)
	h.run("b", preview("first", 500), 0)
	h.run("c", preview("second", 500), 0)
	if got := CheckFailover(h.nodes("a", "b", "c"), h.All(), h.gauge(), func(string) bool { return true }); got != "" {
		t.Error(got)
	}
}
