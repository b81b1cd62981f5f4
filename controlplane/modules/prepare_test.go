package modules

import (
	"fmt"
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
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

func TestInstanceIsUnpreparedUntilASecondHostHasItsCode(t *testing.T) {
	const never = pb.PolicyType_POLICY_TYPE_NEVER
	hosts := map[string]string{"n1": "a", "n2": "b", "n3": "c", "beside": "a"}
	nodes := []placement.Candidate{
		{NodeID: "n1"}, {NodeID: "n2"}, {NodeID: "n3", Refusal: "it is draining"}, {NodeID: "beside"}, {NodeID: "dead"},
	}
	for name, c := range map[string]struct {
		ready []string
		more  *pb.Instance
		want  bool
	}{
		"only its own node":         {ready: []string{"n1"}, want: true},
		"another host":              {ready: []string{"n2"}},
		"a node on its host":        {ready: []string{"beside"}, want: true},
		"a node that refuses it":    {ready: []string{"n3"}, want: true},
		"a dead node":               {ready: []string{"dead"}, want: true},
		"it runs on two hosts":      {more: rig.Web("second", "n2", rig.Running)},
		"it runs twice on one host": {more: rig.Web("second", "beside", rig.Running), want: true},
		"the second has ended":      {more: rig.Web("second", "n2", pb.InstanceStatus_INSTANCE_STATUS_STOPPED), want: true},
		"the second runs once":      {more: rig.WithPolicy(rig.Web("second", "n2", rig.Running), never), want: true},
	} {
		s, l, _ := rig.Leads(t)
		k := NewKeeper(s.View, l.Term, l.Recovery, nil, Config{})
		for _, i := range []*pb.Instance{rig.Web("first", "n1", rig.Running), c.more} {
			if i != nil && i.GetSpec().GetRestartPolicy() == nil {
				rig.WithPolicy(i, pb.PolicyType_POLICY_TYPE_ALWAYS)
			}
			if i != nil {
				s.Ledger.Heard(i)
			}
		}
		k.ready = map[string][]cluster.Member{}
		for _, id := range c.ready {
			k.ready["v1"] = append(k.ready["v1"], cluster.Member{NodeID: id})
		}
		if got := k.Unprepared(nodes, hosts)["web"]; got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
