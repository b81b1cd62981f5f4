package sim

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/wasmatrix/wasmatrix/e2e/chaos"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// rolledOut is the name of the instances that these tests change: component worker of app shop.
const rolledOut = "shop.worker"

// method is a way to change the module and the number of instances.
type method struct {
	// ask stores the change. It may wait for the result.
	ask func(ctx context.Context, via conn, id, module string, count uint32) error
	// stored returns the id, the state and the error of the last change.
	stored func(*raftfsm.FSM) (string, pb.UpdateState, string)
}

var byUpdate = method{
	ask: func(ctx context.Context, via conn, id, module string, count uint32) error {
		_, err := pb.NewControlPlaneServiceClient(via).UpdateInstances(ctx, &pb.UpdateInstancesRequest{Update: &pb.Update{
			UpdateId: id, Name: rolledOut, Count: count,
			Spec: &pb.InstanceSpec{ModuleHash: module}, Fields: &fieldmaskpb.FieldMask{Paths: []string{"module_hash"}},
		}})
		return err
	},
	stored: func(fsm *raftfsm.FSM) (string, pb.UpdateState, string) {
		u := fsm.Update(rolledOut)
		return u.GetUpdateId(), u.GetState(), u.GetError()
	},
}

// stagedSecret gets the hash of the module with each release.
const stagedSecret = "shop.module"

var byRelease = method{
	ask: func(ctx context.Context, via conn, id, module string, count uint32) error {
		spec := &pb.InstanceSpec{Name: rolledOut, ModuleHash: module,
			RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ALWAYS}}
		_, err := pb.NewAppServiceClient(via).StartRelease(ctx, &pb.StartReleaseRequest{
			ReleaseId: id, App: "shop", Components: []*pb.Component{{Name: "worker", Spec: spec, Count: count}},
			Secrets: []*pb.SetSecretRequest{{Name: stagedSecret, Value: module, Version: id}},
		})
		return err
	},
	stored: func(fsm *raftfsm.FSM) (string, pb.UpdateState, string) {
		all := fsm.Releases("shop")
		if len(all) == 0 {
			return "", 0, ""
		}
		return all[0].GetReleaseId(), all[0].GetState(), all[0].GetFailure().GetMessage()
	},
}

// reaches waits until a node has stored a state of a change, and returns the error of the change.
func (s scene) reaches(n *node, by method, id string, want pb.UpdateState) string {
	s.t.Helper()
	fsm := n.current().life.fsm
	for over := time.After(2 * time.Minute); ; {
		changed := fsm.Changed()
		last, state, why := by.stored(fsm)
		if last == id && state == want {
			return why
		}
		select {
		case <-changed:
		case <-over:
			s.t.Fatalf("the change is %s, want %s: %s", state, want, why)
		}
	}
}

// modules counts the live instances with a name by their module.
func (s scene) modules(via *node, name string) map[string]int {
	s.t.Helper()
	stream, err := pb.NewControlPlaneServiceClient(s.sim.ask(via)).ListInstances(s.t.Context(),
		&pb.ListInstancesRequest{Name: name})
	s.must(err)
	counts := map[string]int{}
	s.must(pages(stream.Recv, func(p *pb.ListInstancesResponse) {
		for _, i := range p.GetInstances() {
			if fact.Live(i.GetStatus()) {
				counts[i.GetSpec().GetModuleHash()]++
			}
		}
	}))
	return counts
}

func TestNextLeaderContinuesUpdatesAndReleases(t *testing.T) {
	const running, undoing = pb.UpdateState_UPDATE_STATE_RUNNING, pb.UpdateState_UPDATE_STATE_UNDOING
	const succeeded, failed = pb.UpdateState_UPDATE_STATE_SUCCEEDED, pb.UpdateState_UPDATE_STATE_FAILED
	works := append(guest(), 0, 3, 1, 'x', 0)                           // with a custom section, for another hash
	traps := module("fd_write", []byte{0, 0x00, 0x0B}, []byte{}, false) // unreachable
	for name, by := range map[string]method{"update": byUpdate, "release": byRelease} {
		for _, c := range []struct {
			guest        []byte
			count        uint32 // there are 3 before
			killAt, want pb.UpdateState
		}{
			{works, 5, running, succeeded},
			{works, 2, running, succeeded},
			{traps, 5, running, failed},
			{traps, 2, undoing, failed},
		} {
			t.Run(fmt.Sprint(name, " to ", c.count, " ", strings.TrimPrefix(c.want.String(), "UPDATE_STATE_")), func(t *testing.T) {
				play(t, 1, 3, func(s scene) {
					next, err := storeModule(s.sim.store, c.guest)
					s.must(err)
					leader, via := s.sim.byID[s.sim.quorum.leader().id], s.sim.nodes[0]
					if via == leader {
						via = s.sim.nodes[1]
					}
					first, id := newID(s.random), newID(s.random)
					_, err = pb.NewSecretServiceClient(s.sim.ask(via)).SetSecret(s.t.Context(),
						&pb.SetSecretRequest{Name: stagedSecret, Value: "none", Version: newID(s.random), Deployed: true})
					s.must(err)
					s.must(byRelease.ask(s.t.Context(), s.sim.ask(via), first, s.sim.module, 3))
					s.reaches(via, byRelease, first, succeeded)

					asked := make(chan error, 1)
					go func() { asked <- by.ask(s.t.Context(), s.sim.ask(via), id, next, c.count) }()
					s.reaches(leader, by, id, c.killAt)
					s.sim.history.Add(chaos.Event{What: chaos.Struck, Fault: &chaos.Fault{Kind: chaos.Kill}})
					s.must(leader.kill())
					t.Logf("the caller got the error %v", <-asked)
					why := s.reaches(via, by, id, c.want)
					s.must(leader.start())
					s.must(s.sim.formed(s.t.Context()))

					want := map[string]int{next: int(c.count)}
					if c.want == failed {
						want = map[string]int{s.sim.module: 3}
					}
					if got := via.current().life.fsm.Secrets()[stagedSecret].GetValue(); name == "release" && want[got] == 0 {
						t.Errorf("the secret is %s, want %v", got, want)
					}
					if got := s.modules(via, rolledOut); !maps.Equal(got, want) || (why != "") != (c.want == failed) {
						t.Errorf("the modules of the instances are %v, want %v; the error is %q", got, want, why)
					}
					s.must(retry(s.t.Context(), s.random, func(ctx context.Context) error { // the checks know no apps
						_, err := pb.NewControlPlaneServiceClient(s.sim.ask(via)).StopInstance(ctx,
							&pb.StopInstanceRequest{Refs: []string{rolledOut}})
						return err
					}))
				})
			})
		}
	}
}
