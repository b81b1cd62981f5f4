package placement

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func candidates() *rapid.Generator[[]Candidate] {
	return rapid.Custom(func(t *rapid.T) []Candidate {
		n := rapid.IntRange(0, 6).Draw(t, "nodes")
		all := make([]Candidate, n)
		for i := range all {
			all[i] = Candidate{
				NodeID:       fmt.Sprint("id", i),
				Name:         fmt.Sprint("node", i),
				Refusal:      rapid.SampledFrom([]string{"", "", "", "it is draining"}).Draw(t, "refusal"),
				Labels:       map[string]string{"zone": rapid.SampledFrom([]string{"a", "b"}).Draw(t, "zone")},
				Instances:    rapid.IntRange(0, 5).Draw(t, "instances"),
				Memory:       rapid.Uint64Range(0, 5).Draw(t, "memory"),
				MaxInstances: rapid.IntRange(0, 8).Draw(t, "max instances"),
				MaxMemory:    rapid.Uint64Range(0, 8).Draw(t, "max memory"),
				CPU:          rapid.Uint64Range(0, 5).Draw(t, "cpu"),
				MaxCPU:       rapid.Uint64Range(0, 8).Draw(t, "max cpu"),
				SameName:     rapid.IntRange(0, 3).Draw(t, "same name"),
			}
		}
		return all
	})
}

func TestPlacementNeverExceedsLimitsOrIgnoresConstraints(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := candidates().Draw(t, "nodes")
		spec := &pb.InstanceSpec{
			MemoryLimitBytes: rapid.Uint64Range(1, 3).Draw(t, "memory"),
			CpuMillicores:    rapid.Uint32Range(0, 3).Draw(t, "cpu"),
		}
		if rapid.Bool().Draw(t, "constrained") {
			spec.Constraints = map[string]string{"zone": "a"}
		}
		count := rapid.IntRange(1, 10).Draw(t, "count")
		chosen, err := Place(nodes, spec, count)
		if err != nil {
			var why *Unplaceable
			if !errors.As(err, &why) || len(why.Reasons) != len(nodes) {
				t.Fatalf("rejected without one reason for each of %d nodes: %v", len(nodes), err)
			}
			return
		}
		if len(chosen) != count {
			t.Fatalf("placed %d of %d", len(chosen), count)
		}
		placed := map[string]int{}
		for _, c := range chosen {
			placed[c.ID]++
		}
		for _, n := range nodes {
			extra := placed[n.NodeID]
			if extra == 0 {
				continue
			}
			if n.Refusal != "" || (spec.Constraints != nil && n.Labels["zone"] != "a") {
				t.Fatalf("placed on %s, which can't take it", n.Name)
			}
			if n.MaxInstances > 0 && n.Instances+extra > n.MaxInstances {
				t.Fatalf("%s would have %d of %d instances", n.Name, n.Instances+extra, n.MaxInstances)
			}
			if n.MaxMemory > 0 && n.Memory+uint64(extra)*spec.MemoryLimitBytes > n.MaxMemory {
				t.Fatalf("%s would exceed its memory", n.Name)
			}
			if spec.CpuMillicores > 0 && n.CPU+uint64(extra)*uint64(spec.CpuMillicores) > n.MaxCPU {
				t.Fatalf("%s would exceed its CPU", n.Name)
			}
		}
	})
}

func TestPlacementDoesNotDependOnTheOrderOfNodes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := candidates().Draw(t, "nodes")
		shuffled := rapid.Permutation(nodes).Draw(t, "shuffled")
		spec := &pb.InstanceSpec{MemoryLimitBytes: 1, CpuMillicores: rapid.Uint32Range(0, 1).Draw(t, "cpu")}
		a, errA := Place(nodes, spec, 3)
		b, errB := Place(shuffled, spec, 3)
		if (errA == nil) != (errB == nil) {
			t.Fatalf("%v, but %v", errA, errB)
		}
		for i := range a {
			if a[i].ID != b[i].ID {
				t.Fatalf("instance %d goes to %s or to %s, depending on the order", i, a[i].Name, b[i].Name)
			}
		}
	})
}

// Equal, empty nodes get equal shares, whatever the number of instances.
func TestPlacementSpreadsANameOverNodes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := make([]Candidate, rapid.IntRange(1, 7).Draw(t, "nodes"))
		for i := range nodes {
			nodes[i].NodeID = fmt.Sprint(i)
		}
		count := rapid.IntRange(1, 50).Draw(t, "count")
		chosen, err := Place(nodes, &pb.InstanceSpec{MemoryLimitBytes: 1}, count)
		if err != nil {
			t.Fatal(err)
		}
		share := map[string]int{}
		for _, c := range chosen {
			share[c.ID]++
		}
		for id, n := range share {
			if n < count/len(nodes) || n > count/len(nodes)+1 {
				t.Fatalf("node %s got %d of %d over %d nodes", id, n, count, len(nodes))
			}
		}
	})
}

func TestInstancesWithCPURequestPreferNodesWithLessReservedCPU(t *testing.T) {
	nodes := []Candidate{
		{NodeID: "1", Name: "one core", CPU: 500, MaxCPU: 1000, Memory: 1 << 20},
		{NodeID: "2", Name: "four cores", CPU: 1000, MaxCPU: 4000, Memory: 2 << 20},
		{NodeID: "3", Name: "two cores of an earlier version", Memory: 0},
	}
	for cpu, want := range map[uint32]string{0: "two cores of an earlier version", 200: "four cores"} {
		chosen, err := Place(nodes, &pb.InstanceSpec{MemoryLimitBytes: 1 << 20, CpuMillicores: cpu}, 1)
		if err != nil || chosen[0].Name != want {
			t.Errorf("%d millicores go to %v, %v; want %s", cpu, chosen, err, want)
		}
	}
}

func TestUnplaceableNamesTheReasonOfEachNode(t *testing.T) {
	nodes := []Candidate{
		{NodeID: "1", Name: "full", MaxInstances: 2, Instances: 2},
		{NodeID: "2", Name: "small", MaxMemory: 64 << 20, Memory: 32 << 20},
		{NodeID: "3", Name: "drained", Refusal: "it is draining"},
		{NodeID: "4", Name: "busy", CPU: 1500, MaxCPU: 2000},
	}
	for n := range nodes[:3] {
		nodes[n].MaxCPU = 1000
	}
	_, err := Place(nodes, &pb.InstanceSpec{MemoryLimitBytes: 64 << 20, CpuMillicores: 800}, 1)
	if none, ok := errors.AsType[*Unplaceable](err); !ok || !none.Full {
		t.Errorf("only capacity is missing, but: %v", err)
	}
	for _, want := range []string{"full: it already has 2 of at most 2 instances",
		"small: 32 MiB of its 64 MiB memory are reserved or in use, and the instance needs 64 MiB", "drained: it is draining",
		"busy: 1500 of its 2000 CPU millicores are reserved, and the instance needs 800"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q in %v", want, err)
		}
	}
	_, err = Place(nodes[:1], &pb.InstanceSpec{Constraints: map[string]string{"gpu": "yes"}}, 1)
	if err == nil || !strings.Contains(err.Error(), "no label gpu") {
		t.Errorf("want an error that names the missing label, got %v", err)
	}
}
