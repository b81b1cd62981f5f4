package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/wasmatrix/wasmatrix/e2e/chaos"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The fleet is a group of instances with one name. A client updates all of them again and again,
// and may give up at any point. After the faults, they must all have the same version.
const (
	fleetName = "fleet"
	fleetSize = 5
)

// startFleet starts the first version.
func (l *load) startFleet(ctx context.Context, random *rand.Rand) error {
	return l.startGroup(ctx, random, fleetSize, &pb.InstanceSpec{
		Name: fleetName, ModuleHash: l.sim.module, RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ALWAYS},
	})
}

func (l *load) startGroup(ctx context.Context, random *rand.Rand, size int, spec *pb.InstanceSpec) error {
	spec.Env = map[string]string{"VERSION": "0"}
	var ids []string
	for range size {
		ids = append(ids, newID(random))
	}
	l.sim.history.Add(chaos.Event{What: chaos.Grouped, Instance: spec.GetName(), Size: size})
	return retry(ctx, random, func(ctx context.Context) error {
		_, err := pb.NewControlPlaneServiceClient(l.sim.ask(l.sim.nodes[0])).StartInstance(ctx,
			&pb.StartInstanceRequest{Spec: spec, InstanceIds: ids})
		return err
	})
}

// updateFleet updates all instances of the fleet until ctx ends.
func (l *load) updateFleet(ctx context.Context, random *rand.Rand) {
	for think(ctx, random) {
		l.updateGroup(random, fleetName)
	}
}

func (l *load) updateGroup(random *rand.Rand, name string) {
	spec := &pb.InstanceSpec{Name: name, Env: map[string]string{"VERSION": fmt.Sprint(l.versions.Add(1))}}
	u := &pb.Update{UpdateId: newID(random), Name: name, Spec: spec, Fields: &fieldmaskpb.FieldMask{Paths: []string{"env"}}}
	via, timeout := l.any(random), time.Duration(random.Int64N(int64(10*time.Second)))
	ended := l.sim.history.Invoke(chaos.Event{What: chaos.Update, Via: via.name, Instance: name})
	phase, err := l.attempt(random, timeout, func(ctx context.Context) error {
		_, err := pb.NewControlPlaneServiceClient(l.sim.ask(via)).UpdateInstances(ctx, &pb.UpdateInstancesRequest{Update: u})
		return err
	})
	ended(phase, "", err)
}

// stillUpdating returns the updates that the leader has not ended.
func (s *Sim) stillUpdating(round int) (found []chaos.Violation) {
	for _, u := range s.nodes[0].current().life.fsm.Updates() {
		if u.GetEndedAt() == nil {
			found = append(found, chaos.Violation{Round: round, Problem: "an update does not end", Instance: u.GetName(),
				Details: u.String()})
		}
	}
	return found
}
