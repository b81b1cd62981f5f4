package sim

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/wasmatrix/wasmatrix/e2e/chaos"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// scene is a cluster in which a test causes the faults itself.
type scene struct {
	*load

	t      *testing.T
	random *rand.Rand
}

// play runs a script, followed by the checks of a round.
func play(t *testing.T, seed uint64, nodes int, script func(scene)) {
	t.Helper()
	playOn(t, &Sim{Seed: seed, Shape: chaos.Shape{Nodes: nodes}}, script)
}

func playOn(t *testing.T, s *Sim, script func(scene)) {
	t.Helper()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	s.Dir = t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s.script = func(l *load) { script(scene{l, t, rand.New(rand.NewPCG(s.Seed, 1))}) }
		if found, err := s.Run(t.Context()); err != nil || len(found) > 0 {
			t.Errorf("seed %d: %v, %v", s.Seed, found, err)
		}
	})
}

func (s scene) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// outage cuts the power of all nodes. Two return with copies of the third that are older than what
// happened in between, and declare it lost. Then the third returns.
func (s scene) outage(third *node, between func()) {
	s.sim.history.Add(chaos.Event{What: chaos.Struck, Fault: &chaos.Fault{Kind: chaos.PowerLoss}})
	s.must(third.kill())
	time.Sleep(2 * time.Second)
	older := map[*node][]byte{}
	for n := range s.sim.alive() {
		raw, err := os.ReadFile(filepath.Join(n.dir, "copies"))
		s.must(err)
		older[n] = raw
	}
	s.must(third.start())
	s.must(s.sim.formed(s.t.Context()))
	between()
	for _, n := range s.sim.nodes {
		s.must(n.kill())
	}
	for n, raw := range older {
		s.must(os.WriteFile(filepath.Join(n.dir, "copies"), raw, 0o600))
		s.must(n.start())
	}
	time.Sleep(20 * time.Second)
	if n, _ := s.sim.quorum.leader().life.fsm.Node(third.id); n.GetState() != pb.NodeState_NODE_STATE_LOST {
		s.t.Fatalf("the third node is %v", n)
	}
	s.must(third.start())
	s.must(s.sim.formed(s.t.Context()))
	s.sim.history.Add(chaos.Event{What: chaos.Formed})
}

// In seed 240080185, the node dropped an instance before any voter had heard of it again.
func TestInstancesThatOnlyALostNodeKnowsRunAgain(t *testing.T) {
	for seed := range uint64(3) {
		play(t, seed, 3, func(s scene) {
			s.must(s.startFleet(s.t.Context(), s.random))
			s.outage(s.sim.nodes[seed], func() {
				s.must(s.startGroup(s.t.Context(), s.random, 3, &pb.InstanceSpec{Name: "later", ModuleHash: s.sim.module,
					RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ALWAYS}}))
			})
		})
	}
}

// The last reports of a node reach only the leader, which fails right after it has declared the
// node lost. Once, the other voters then dropped their copies as outdated, and nobody had any.
func TestInstancesOfALostNodeOutliveTheLeaderThatDeclaredIt(t *testing.T) {
	for seed := range uint64(3) {
		play(t, seed, 5, func(s scene) {
			ctx, lost, leader := s.t.Context(), s.sim.nodes[3], s.sim.byID[s.sim.quorum.leader().id]
			s.must(s.startGroup(ctx, s.random, 1, &pb.InstanceSpec{Name: "pinned", ModuleHash: s.sim.module,
				Constraints:   map[string]string{"on": lost.name},
				RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ALWAYS}}))
			s.must(lost.kill())
			s.sim.net.change(func() {
				for _, n := range s.sim.nodes[:voters] {
					s.sim.net.cut[way{lost.addr, n.addr}] = n != leader
				}
			})
			s.must(lost.start())
			time.Sleep(time.Second)
			s.must(lost.kill())
			s.sim.net.change(func() { clear(s.sim.net.cut) })
			s.awaitLoss(leader, lost)
			s.must(leader.kill())
			time.Sleep(20 * time.Second)

			resp, err := pb.NewControlPlaneServiceClient(s.sim.ask(s.sim.nodes[4])).QueryInstance(ctx,
				&pb.QueryInstanceRequest{Ref: "pinned"})
			if resp.GetInstance().GetStatus() != pb.InstanceStatus_INSTANCE_STATUS_RESTARTING {
				s.t.Errorf("seed %d: the instance should wait for a node, but the next leader says %v, %v", seed, resp, err)
			}
			s.must(errors.Join(leader.start(), lost.start()))
			s.must(s.sim.formed(ctx))
		})
	}
}

// Only a follower still knows what ran on a node whose journal is damaged.
func TestInstancesOutliveADamagedJournalWhileTheLeaderRestarts(t *testing.T) {
	for seed := range uint64(6) {
		play(t, seed, 3, func(s scene) {
			s.must(s.startFleet(s.t.Context(), s.random))
			time.Sleep(2 * time.Second)
			damaged, other := s.sim.nodes[0], s.sim.nodes[1]
			s.must(errors.Join(damaged.kill(), other.kill()))
			for spot := range uint64(4) {
				_, err := chaos.Damage(chaos.Fault{Kind: []chaos.Kind{chaos.Flip, chaos.Delete}[seed%2], Spot: spot},
					lastEntry, filepath.Join(damaged.dir, "2"))
				s.must(err)
			}
			s.must(errors.Join(damaged.start(), other.start()))
			s.must(s.sim.formed(s.t.Context()))
		})
	}
}

// awaitLoss returns as soon as a voter knows that a node was declared lost.
func (s scene) awaitLoss(voter, lost *node) {
	for limit := time.After(time.Minute); ; {
		changed := voter.life.fsm.Changed()
		if n, _ := voter.life.fsm.Node(lost.id); n.GetState() == pb.NodeState_NODE_STATE_LOST {
			return
		}
		select {
		case <-changed:
		case <-limit:
			s.t.Fatalf("%s is not declared lost", lost.name)
		}
	}
}

func TestRunsAreNotRepeatedAfterAllVotersHaveRestarted(t *testing.T) {
	play(t, 1, 3, func(s scene) {
		s.must(s.startJobs(s.t.Context(), s.random))
		resp, err := pb.NewControlPlaneServiceClient(s.sim.ask(s.sim.nodes[0])).QueryInstance(s.t.Context(),
			&pb.QueryInstanceRequest{Ref: "once"})
		s.must(err)
		s.outage(s.sim.byID[resp.GetInstance().GetNodeId()], func() { time.Sleep(3 * jobEvery) })
	})
}

// Once, the update gave up after 45 seconds, and blamed the node.
func TestUpdateWaitsAMinuteForTheCheckPath(t *testing.T) {
	play(t, 1, 3, func(s scene) {
		module, err := storeModule(s.sim.store, jobGuest()) // its output is no HTTP response
		s.must(err)
		s.must(s.startGroup(s.t.Context(), s.random, 3,
			&pb.InstanceSpec{Name: "web", ModuleHash: module, Http: []*pb.HTTPRoute{{Path: "/"}}}))
		began := time.Now()
		resp, err := pb.NewControlPlaneServiceClient(s.sim.ask(s.sim.nodes[0])).UpdateInstances(s.t.Context(),
			&pb.UpdateInstancesRequest{Update: &pb.Update{UpdateId: newID(s.random), Name: "web",
				Spec: &pb.InstanceSpec{HttpCheck: "/health"}, Fields: &fieldmaskpb.FieldMask{Paths: []string{"http_check"}}}})
		s.must(err)
		if took := time.Since(began); took.Truncate(5*time.Second) != time.Minute ||
			!strings.Contains(resp.GetUpdate().GetError(), "GET /health") {
			s.t.Errorf("after %s, the update is %v", took, resp.GetUpdate())
		}
	})
}
