package controlplane

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/cluster"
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
		"it runs on two hosts":      {more: web("second", "n2", running)},
		"it runs twice on one host": {more: web("second", "beside", running), want: true},
		"the second has ended":      {more: web("second", "n2", pb.InstanceStatus_INSTANCE_STATUS_STOPPED), want: true},
		"the second runs once":      {more: withPolicy(web("second", "n2", running), never), want: true},
	} {
		s, l, _ := leads(t)
		for _, i := range []*pb.Instance{web("first", "n1", running), c.more} {
			if i != nil && i.GetSpec().GetRestartPolicy() == nil {
				withPolicy(i, pb.PolicyType_POLICY_TYPE_ALWAYS)
			}
			if i != nil {
				s.ledger.Heard(i)
			}
		}
		l.modules.ready = map[string][]cluster.Member{}
		for _, id := range c.ready {
			l.modules.ready["v1"] = append(l.modules.ready["v1"], cluster.Member{NodeID: id})
		}
		if got := l.modules.unprepared(nodes, hosts)["web"]; got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// The nodes began to compile up to ten seconds after a deploy, and the leader needed as long to
// learn that they were done.
func TestNodesCompileRightAfterAStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := servesShop(t)
		var rounds sync.WaitGroup
		defer rounds.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		l, err := r.s.leading()
		if err != nil {
			t.Fatal(err)
		}
		l.ctx = ctx
		rounds.Go(l.modules.maintainModules)
		synctest.Wait()

		spec := specOf("blog", &pb.InstanceSpec{RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ALWAYS}})
		i := instance(uuid.NewString(), "me", 1, 1, running)
		i.Spec = spec
		r.others.answer(&pb.NodeAgentServiceStartInstanceResponse{Instances: []*pb.Instance{i}})
		resp, err := l.starter.start(ctx, &pb.StartInstanceRequest{Spec: spec, InstanceIds: []string{i.GetInstanceId()}})
		if err != nil || len(resp.GetInstances()) != 1 {
			t.Fatalf("the start has returned %v, %v", resp, err)
		}
		r.others.called.Clear()
		time.Sleep(earlyRound + time.Millisecond)
		if !hasKey(&r.others.called, "KeepModules") {
			t.Error("the nodes weren't told to compile the module")
		}
		r.others.answer(&pb.KeepModulesResponse{PreparedHashes: []string{spec.GetModuleHash()}})
		time.Sleep(earlyRound)
		if len(l.modules.readyFor(i)) == 0 {
			t.Error("the leader hasn't asked again")
		}
	})
}
