package placement

import (
	"fmt"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const mib = 1 << 20

// smallHosts has the instances of nodes with 780 MiB each.
type smallHosts struct{ *fact.Index }

func process(name string, stated uint64) *pb.InstanceSpec {
	return fact.WithDefaults(&pb.InstanceSpec{Name: name, Process: true, MemoryLimitBytes: stated * mib})
}

func (h smallHosts) run(node string, spec *pb.InstanceSpec, peak uint64) *pb.Instance {
	i := &pb.Instance{
		InstanceId: fmt.Sprint(h.Len()), NodeId: node, Spec: spec, Status: pb.InstanceStatus_INSTANCE_STATUS_RUNNING,
		Usage: &pb.Usage{MemoryPeakBytes: peak * mib},
	}
	h.Put(i)
	return i
}

func (h smallHosts) gauge() fact.Gauge {
	return fact.Gauge{Get: h.Get, Measured: func(string) uint64 { return 0 }}
}

func (h smallHosts) nodes(names ...string) (all []Candidate) {
	for _, name := range names {
		c := Candidate{NodeID: name, Name: name, MaxMemory: 780 * mib, Capabilities: feature.Names()}
		if sum := h.Memory(name); sum != nil {
			c.Memory = sum.Planned(h.gauge())
		}
		all = append(all, c)
	}
	return all
}

func TestOnlyStatedMemoryIsReserved(t *testing.T) {
	for name, c := range map[string]struct {
		stated, peak uint64
		fit          int
	}{
		"stated": {stated: 512, peak: 8, fit: 1}, "unmeasured": {fit: 12}, "small": {peak: 8, fit: 27}, "large": {peak: 200, fit: 2},
	} {
		h := smallHosts{fact.NewIndex()}
		i := h.run("lost", process("web", c.stated), c.peak)
		nodes := Weigh(h.nodes("a"), i, h.gauge())
		_, err := Place(nodes, i.GetSpec(), c.fit)
		if _, more := Place(nodes, i.GetSpec(), c.fit+1); err != nil || more == nil {
			t.Errorf("%s: %d instances got %v, and one more %v", name, c.fit, err, more)
		}
	}
}

// A host with 1 GB refused the second deploy of any process.
func TestVersionsOfAProcessCountOnceUnlessTheyRunTogether(t *testing.T) {
	for _, stated := range []uint64{0, 512} {
		h, next := smallHosts{fact.NewIndex()}, process("web", stated)
		old := h.run("a", process("web", stated), 400)
		next.Args, next.OnPartition = []string{"2"}, pb.OnPartition_ON_PARTITION_KEEP
		old.Spec.OnPartition = next.GetOnPartition()
		goals := []rollout.Goal{{ID: "2", Name: "web", Spec: next, Count: 1}}
		if _, err := Fit(h.nodes("a"), goals, h.Named, h.gauge()); err == nil {
			t.Errorf("memory %d: two guests fit together", stated)
		}
		next.OnPartition = pb.OnPartition_ON_PARTITION_STOP
		old.Spec.OnPartition = next.GetOnPartition()
		if _, err := Fit(h.nodes("a"), goals, h.Named, h.gauge()); err != nil {
			t.Errorf("memory %d: %v", stated, err)
		}
		next.Replaces = []string{old.GetInstanceId()}
		h.run("a", next, 0)
		if planned, reserved := h.nodes("a")[0].Memory, h.Memory("a").Reserved(); planned != 512*mib || reserved != stated*mib {
			t.Errorf("memory %d: %d bytes are planned and %d reserved", stated, planned, reserved)
		}
	}
}

func TestLackOfRoomForAFailoverIsKnownBeforehand(t *testing.T) {
	h := smallHosts{fact.NewIndex()}
	all, none := func(string) bool { return true }, func(string) bool { return false }
	h.run("a", process("twice", 500), 0)
	h.run("b", process("twice", 500), 0)
	h.run("c", process("small", 0), 8)
	h.run("c", process("medium", 260), 0)
	nodes := h.nodes("a", "b", "c")
	if got := CheckFailover(nodes, h.All(), h.gauge(), all); got != "" {
		t.Errorf("each name keeps an instance, but %s", got)
	}
	outcome, err := Fit(nodes, []rollout.Goal{{ID: "1", Name: "large", Spec: process("large", 300), Count: 1}}, h.Named, h.gauge())
	const want = "the loss of node c would leave no room for large:"
	if got := CheckFailover(nodes, outcome.Apply(h.All()), h.gauge(), all); err != nil || !strings.HasPrefix(got, want) {
		t.Errorf("the plan has %q, %v", got, err)
	}
	h.run("c", process("large", 0), 200)
	if got := CheckFailover(h.nodes("a", "b", "c"), h.All(), h.gauge(), all); !strings.HasPrefix(got, want) {
		t.Errorf("after a process has grown, got %q", got)
	}
	if got := CheckFailover(h.nodes("a", "b", "c"), h.All(), h.gauge(), none); !strings.Contains(got, "for other apps:") {
		t.Errorf("a token for another app got %q", got)
	}
}

func TestNamesThatCannotLeaveTheirHostAreStranded(t *testing.T) {
	h := smallHosts{fact.NewIndex()}
	pinned := process("pinned", 0)
	pinned.Constraints = map[string]string{"disk": "ssd"}
	h.run("a", pinned, 0)
	h.run("gone", pinned, 0)
	h.run("a", process("twice", 500), 0)
	h.run("b", process("twice", 500), 0)
	h.run("c", process("small", 0), 8)
	h.run("c", process("large", 300), 0)
	got := Stranded(h.nodes("a", "b", "c"), map[string]string{"a": "1", "b": "2", "c": "3"}, h.All(), h.gauge())
	if len(got) != 2 || !strings.Contains(got["pinned"], "no label disk") || !strings.HasPrefix(got["large"], "without c") {
		t.Errorf("got %q", got)
	}
	got = Stranded(h.nodes("a", "b", "c"), map[string]string{"a": "1", "b": "1", "c": "3"}, h.All(), h.gauge())
	if got["twice"] == "" {
		t.Errorf("with two nodes on one host, got %q", got)
	}
}
