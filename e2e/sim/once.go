package sim

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// lookEvery is how often instances that must not run twice are checked.
const lookEvery = 100 * time.Millisecond

// watchOnce checks all the time that no instance runs on two nodes at once (on_partition stop). It
// asks the agents directly, since the leader may not know of a copy.
func (s *Sim) watchOnce(ctx context.Context) {
	before := map[string][]string{}
	lists := map[*life]*agentList{}
	for sleep(ctx, lookEvery) == nil {
		on := map[string][]string{} // by id, the nodes that run it
		for n, l := range s.alive() {
			if lists[l] == nil {
				lists[l] = &agentList{}
			}
			if err := lists[l].refresh(l); err != nil {
				s.fail(err)
				return
			}
			for _, id := range lists[l].once {
				on[id] = append(on[id], n.name)
			}
		}
		for id, nodes := range on {
			if len(nodes) > 1 && len(before[id]) > 1 { // the first time, one of them may just have ended
				s.fail(fmt.Errorf("instance %s must not run twice, but runs on %v", id, nodes))
				return
			}
		}
		before = on
	}
}

// agentList receives the list of an agent, without the network.
type agentList struct {
	grpc.ServerStream

	bootID string
	seq    uint64
	once   []string // ids of running instances that must not run twice
}

func (a *agentList) refresh(l *life) error {
	return l.agentService().ListInstances(&pb.NodeAgentServiceListInstancesRequest{HaveBootId: a.bootID, HaveSeq: a.seq}, a)
}

// Send takes a page of the list. Instances with a schedule also count as running between their
// runs, so they have checks of their own.
func (a *agentList) Send(page *pb.NodeAgentServiceListInstancesResponse) error {
	if page.GetSeq() != a.seq {
		a.once = nil
	}
	a.bootID, a.seq = page.GetBootId(), page.GetSeq()
	for _, i := range page.GetInstances() {
		if fact.StopsOnPartition(i.GetSpec()) && !fact.HasSchedule(i.GetSpec()) &&
			i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_RUNNING {
			a.once = append(a.once, i.GetInstanceId())
		}
	}
	return nil
}
