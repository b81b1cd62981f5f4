package sim

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/wasmatrix/wasmatrix/e2e/chaos"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func (s scene) control() pb.ControlPlaneServiceClient {
	return pb.NewControlPlaneServiceClient(s.sim.ask(s.sim.nodes[0]))
}

func (s scene) startThree(name string, policy pb.PolicyType, onPartition pb.OnPartition) {
	s.must(s.startGroup(s.t.Context(), s.random, 3, &pb.InstanceSpec{Name: name, ModuleHash: s.sim.module,
		RestartPolicy: &pb.RestartPolicy{PolicyType: policy}, OnPartition: onPartition}))
}

func (s scene) drainNode(req *pb.DrainNodeRequest) {
	s.must(retry(s.t.Context(), s.random, func(ctx context.Context) error {
		_, err := s.control().DrainNode(ctx, req)
		return err
	}))
}

// runsOn checks which nodes have instances of a name.
func (s scene) runsOn(name, want string) {
	s.t.Helper()
	seen, err := s.sim.look(s.t.Context())
	s.must(err)
	var got []string
	for _, n := range s.sim.nodes {
		if slices.ContainsFunc(seen[n.name].Runs, func(r chaos.Row) bool { return r.Group == name }) {
			got = append(got, n.name)
		}
	}
	if strings.Join(got, " ") != want {
		s.t.Errorf("%s runs on %v, want %s", name, got, want)
	}
}

// The restarts also replace the leader that has moved the instances.
func TestInstancesReturnAfterARollingRestart(t *testing.T) {
	play(t, 1, 3, func(s scene) {
		s.startThree("daemon", pb.PolicyType_POLICY_TYPE_ALWAYS, pb.OnPartition_ON_PARTITION_KEEP)
		s.startThree("alone", pb.PolicyType_POLICY_TYPE_ALWAYS, pb.OnPartition_ON_PARTITION_STOP)
		s.startThree("batch", pb.PolicyType_POLICY_TYPE_ON_FAILURE, pb.OnPartition_ON_PARTITION_KEEP)
		restart := func(n *node) {
			s.must(n.kill())
			s.must(n.start())
			time.Sleep(3 * time.Second)
			s.must(s.sim.formed(s.t.Context()))
		}
		for _, n := range s.sim.nodes {
			s.drainNode(&pb.DrainNodeRequest{Node: n.name, Leave: true})
			restart(n)
		}
		restart(s.sim.byID[s.sim.quorum.leader().id])
		time.Sleep(time.Minute)
		s.runsOn("daemon", "n1 n2 n3")
		s.runsOn("alone", "n1 n2 n3")
		s.runsOn("batch", "n1 n2")
		if left := s.sim.quorum.leader().life.fsm.Setting(raftfsm.SettingDisplaced); left != "" {
			s.t.Errorf("still listed: %s", left)
		}
	})
}

func TestOnlyARebalanceMovesInstancesThatWereDeployedDuringADrain(t *testing.T) {
	play(t, 1, 3, func(s scene) {
		s.startThree("web", pb.PolicyType_POLICY_TYPE_ALWAYS, pb.OnPartition_ON_PARTITION_KEEP)
		s.drainNode(&pb.DrainNodeRequest{Node: "n3"})
		s.updateGroup(s.random, "web")
		time.Sleep(20 * time.Second)
		s.drainNode(&pb.DrainNodeRequest{Node: "n3", Resume: true})
		time.Sleep(20 * time.Second)
		for _, step := range []struct {
			plan  bool
			moves int
			on    string
		}{{true, 1, "n1 n2"}, {false, 1, "n1 n2 n3"}, {false, 0, "n1 n2 n3"}} {
			resp, err := s.control().Rebalance(s.t.Context(), &pb.RebalanceRequest{Plan: step.plan})
			if s.runsOn("web", step.on); err != nil || len(resp.GetMoves()) != step.moves {
				s.t.Errorf("%+v: %v, %v", step, resp, err)
			}
		}
	})
}

// A node exits when its drain returns, and stops the instances that it still has.
func TestDrainTakesOverFromASlowMoveThatFails(t *testing.T) {
	var failed atomic.Bool
	failsOnce := func(node string, req any, serve func() (any, error)) (any, error) {
		if _, starts := req.(*pb.NodeAgentServiceStartInstanceRequest); !starts || node != "n3" || failed.Swap(true) {
			return serve()
		}
		time.Sleep(15 * time.Second)
		return nil, rpc.Errorf(rpc.ResourceExhausted, "no room")
	}
	playOn(t, &Sim{Seed: 1, Shape: chaos.Shape{Nodes: 3}, Plant: failsOnce}, func(s scene) {
		s.drainNode(&pb.DrainNodeRequest{Node: "n3"})
		s.startThree("web", pb.PolicyType_POLICY_TYPE_ALWAYS, pb.OnPartition_ON_PARTITION_KEEP)
		s.drainNode(&pb.DrainNodeRequest{Node: "n3", Resume: true})
		var rebalance sync.WaitGroup
		defer rebalance.Wait()
		rebalance.Go(func() {
			resp, err := s.control().Rebalance(s.t.Context(), &pb.RebalanceRequest{})
			if m := resp.GetMoves(); len(m) != 1 || m[0].GetFrom() != "n1" || m[0].GetErrorCode() == "" {
				s.t.Errorf("the rebalance returned %v, %v", resp, err)
			}
		})
		time.Sleep(time.Second)
		s.drainNode(&pb.DrainNodeRequest{Node: "n1"})
		s.runsOn("web", "n2 n3")
	})
}

func TestRebalanceLeavesUpdatesAndDueSchedulesAlone(t *testing.T) {
	play(t, 1, 3, func(s scene) {
		ctx := s.t.Context()
		module, err := storeModule(s.sim.store, jobGuest()) // it fails the check, so the update takes a minute
		s.must(err)
		s.drainNode(&pb.DrainNodeRequest{Node: "n3"})
		s.must(s.startJobs(ctx, s.random))
		s.must(s.startGroup(ctx, s.random, 4, &pb.InstanceSpec{Name: "web", ModuleHash: module, Http: []*pb.HTTPRoute{{Path: "/"}}}))
		update := &pb.Update{UpdateId: newID(s.random), Name: "web", Spec: &pb.InstanceSpec{HttpCheck: "/health"},
			Fields: &fieldmaskpb.FieldMask{Paths: []string{"http_check"}}}
		updated := make(chan error, 1)
		go func() {
			_, err := s.control().UpdateInstances(ctx, &pb.UpdateInstancesRequest{Update: update})
			updated <- err
		}()
		time.Sleep(5 * time.Second)
		s.drainNode(&pb.DrainNodeRequest{Node: "n3", Resume: true})
		resp, err := s.control().Rebalance(ctx, &pb.RebalanceRequest{})
		if why := resp.GetSkipped(); len(resp.GetMoves()) > 0 || why["web"] != "it is being deployed" || why["once"] == "" {
			s.t.Errorf("the rebalance returned %v, %v", resp, err)
		}
		s.must(<-updated)
	})
}
