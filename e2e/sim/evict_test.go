package sim

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/e2e/chaos"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// deployQuarters deploys instances that each reserve a quarter of a node.
func (s scene) deployQuarters(app string, count uint32, spec *pb.InstanceSpec) {
	spec.Name, spec.ModuleHash, spec.CpuMillicores = app+".web", s.sim.module, 1000
	spec.RestartPolicy = &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ALWAYS}
	_, err := pb.NewAppServiceClient(s.sim.ask(s.sim.nodes[0])).StartRelease(s.t.Context(), &pb.StartReleaseRequest{
		ReleaseId: newID(s.random), App: app, Components: []*pb.Component{{Name: "web", Spec: spec, Count: count}},
	})
	s.must(err)
	time.Sleep(20 * time.Second)
}

// running returns the running instances of a name on all nodes except one, which may be nil.
func (s scene) running(name string, except *node) (ids []string, last *node) {
	leader := pb.NewControlPlaneServiceClient(s.sim.ask(s.sim.byID[s.sim.quorum.leader().id]))
	stream, err := leader.ListInstances(s.t.Context(), &pb.ListInstancesRequest{Name: name})
	s.must(err)
	s.must(pages(stream.Recv, func(p *pb.ListInstancesResponse) {
		for _, i := range p.GetInstances() {
			if n := s.sim.byID[i.GetNodeId()]; n != except && i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_RUNNING {
				ids, last = append(ids, i.GetInstanceId()), n
			}
		}
	}))
	slices.Sort(ids)
	return ids, last
}

func (s scene) stopAll(refs ...string) {
	s.must(retry(s.t.Context(), s.random, func(ctx context.Context) error {
		_, err := s.control().StopInstance(ctx, &pb.StopInstanceRequest{Refs: refs})
		return err
	}))
}

func (s scene) deployPreview(count uint32) {
	record, err := raftfsm.PutPreview(&pb.Preview{
		App: "shop-1", Of: "shop", State: pb.Preview_STATE_READY, ExpiresAt: timestamppb.New(time.Now().Add(time.Hour)),
	})
	s.must(err)
	s.must(s.sim.quorum.leader().life.cluster.Apply(s.t.Context(), record))
	s.deployQuarters("shop-1", count, &pb.InstanceSpec{PreviewOf: "shop", PrivateSubjects: true})
}

// endWith brings a node back, and stops the apps, of which the checks know nothing.
func (s scene) endWith(lost *node) {
	if s.sim.alive()[lost] == nil {
		s.must(lost.start())
	} else {
		s.drainNode(&pb.DrainNodeRequest{Node: lost.name, Resume: true})
	}
	s.must(s.sim.formed(s.t.Context()))
	time.Sleep(time.Minute)
	s.stopAll("wiki.web", "shop-1.web")
}

// waysToLeave has the reasons for which instances need another node.
var waysToLeave = map[string]func(scene, *node){
	"loss":  func(s scene, n *node) { s.must(n.kill()) },
	"drain": func(s scene, n *node) { s.drainNode(&pb.DrainNodeRequest{Node: n.name}) },
	"outage": func(s scene, lost *node) {
		for _, n := range s.sim.nodes {
			s.must(n.kill())
		}
		for _, n := range s.sim.nodes {
			if n != lost {
				s.must(os.RemoveAll(filepath.Join(n.dir, "copies")))
				s.must(n.start())
			}
		}
	},
}

// After the loss of a node, a preview once took the last place, and production stayed down.
func TestProductionMovesFirstAndEvictsOnlyThePreviewsInItsWay(t *testing.T) {
	for way, leave := range waysToLeave {
		for free, evicted := range map[int]int{0: 1, 3: 0} {
			t.Run(fmt.Sprint(way, " with ", free, " free places"), func(t *testing.T) {
				play(t, 1, 3, func(s scene) {
					s.deployQuarters("wiki", 1, &pb.InstanceSpec{OnPartition: pb.OnPartition_ON_PARTITION_STOP})
					s.deployPreview(11)
					_, host := s.running("wiki.web", nil)
					others, _ := s.running("shop-1.web", host)
					for _, id := range others[:free] {
						s.stopAll(id)
					}

					s.sim.history.Add(chaos.Event{What: chaos.Struck, Fault: &chaos.Fault{Kind: chaos.PowerLoss}})
					leave(s, host)
					time.Sleep(2 * time.Minute)
					production, _ := s.running("wiki.web", host)
					got := len(s.sim.quorum.leader().life.fsm.Releases("shop-1")[0].GetStopped()) - free
					if len(production) != 1 || got != evicted {
						s.t.Errorf("%d instances of production run after %d evictions, want 1 after %d", len(production), got, evicted)
					}
					if previews, _ := s.running("shop-1.web", host); way != "outage" && len(previews) != 7 { // a repair is all or nothing
						s.t.Errorf("the preview has %d of the 7 other places", len(previews))
					}
					s.endWith(host)
				})
			})
		}
	}
}

func TestRepairThatCannotFitEvictsNothing(t *testing.T) {
	play(t, 1, 3, func(s scene) {
		s.deployQuarters("wiki", 9, &pb.InstanceSpec{})
		s.deployPreview(3)
		host := s.sim.nodes[2]
		before, _ := s.running("shop-1.web", host)
		s.sim.history.Add(chaos.Event{What: chaos.Struck, Fault: &chaos.Fault{Kind: chaos.PowerLoss}})
		waysToLeave["outage"](s, host)
		time.Sleep(2 * time.Minute)
		if after, _ := s.running("shop-1.web", host); len(after) != 2 || !slices.Equal(after, before) {
			s.t.Errorf("the preview has %v of %v", after, before)
		}
		s.endWith(host)
	})
}
