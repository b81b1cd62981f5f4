package controlplane

import (
	"fmt"
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestModulesArePreparedWhereTheirInstancesCanMove(t *testing.T) {
	var nodes []placement.Candidate
	for n := range 20 {
		nodes = append(nodes, placement.Candidate{NodeID: fmt.Sprint("n", n), Labels: map[string]string{"zone": fmt.Sprint(n % 2)}})
	}
	nodes[1].Refusal = "it is draining"
	nodes[3].MaxInstances, nodes[3].Instances = 1, 1 // it may have room later
	live := func(module, name, zone string) *pb.Instance {
		spec := &pb.InstanceSpec{Name: name, ModuleHash: module}
		if zone != "" {
			spec.Constraints = map[string]string{"zone": zone}
		}
		return &pb.Instance{Spec: spec}
	}
	on := preparations([]*pb.Instance{
		live("anywhere", "a", ""), live("anywhere", "a", ""), live("odd", "b", "1"), live("nowhere", "c", "7"),
	}, nodes, []string{"n1", "n2", "n3"})
	if got := on["anywhere"]; len(got) != mostPrepared || !slices.Contains(got, "n2") || !slices.Contains(got, "n3") {
		t.Errorf("a module for all nodes is prepared on %v", got)
	}
	if got := on["odd"]; len(got) != mostPrepared || got[0] != "n3" || slices.Contains(got, "n1") || slices.Contains(got, "n2") {
		t.Errorf("a module for one zone is prepared on %v", got)
	}
	if got := on["nowhere"]; len(got) > 0 {
		t.Errorf("a module for no node is prepared on %v", got)
	}
}

// Otherwise the same few nodes would compile everything.
func TestPreparationsSpreadOverLargeClusters(t *testing.T) {
	var nodes []placement.Candidate
	for n := range 50 {
		nodes = append(nodes, placement.Candidate{NodeID: fmt.Sprint("n", n)})
	}
	var live []*pb.Instance
	for n := range 200 {
		live = append(live, &pb.Instance{Spec: &pb.InstanceSpec{Name: fmt.Sprint(n), ModuleHash: fmt.Sprint("module", n)}})
	}
	count := map[string]int{}
	for _, ids := range preparations(live, nodes, []string{"n0", "n1", "n2"}) {
		for _, id := range ids {
			count[id]++
		}
	}
	if count["n0"] != 200 {
		t.Errorf("a voter prepares %d of 200 modules", count["n0"])
	}
	for _, n := range nodes[3:] {
		if count[n.NodeID] > 30 {
			t.Errorf("%s prepares %d of 200 modules", n.NodeID, count[n.NodeID])
		}
	}
}
