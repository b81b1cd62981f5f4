package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/e2e/chaos"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A client deploys an app with a step again and again, changes the secret that both components use,
// and cancels some releases. No step may start twice, and no version may run before its step has
// ended. Both are judged from what the agents run, since the leader's records are what is tested.
// Each instance must also have its proof, however it has come to its node.
const (
	appName   = "shop"
	appSecret = "SHOP_KEY"
	stepTakes = 1500 * time.Millisecond
)

// deployApp deploys the app until ctx ends.
func (l *load) deployApp(ctx context.Context, random *rand.Rand) {
	for think(ctx, random) {
		via, id := l.sim.ask(l.any(random)), newID(random)
		apps := pb.NewAppServiceClient(via)
		request := &pb.StartReleaseRequest{ReleaseId: id, App: appName, Components: l.components()}
		calls := []func(context.Context) error{func(ctx context.Context) error {
			_, err := apps.StartRelease(ctx, request)
			return err
		}}
		switch random.IntN(8) {
		case 0:
			calls = append(calls, func(ctx context.Context) error {
				_, err := apps.CancelRelease(ctx, &pb.CancelReleaseRequest{App: appName, ReleaseId: id})
				return err
			})
		case 1:
			calls = append(calls, func(ctx context.Context) error { return setAppSecret(ctx, via, id) })
		}
		for _, call := range calls {
			_, _ = l.attempt(random, answerWithin, call) // the checks hold for each outcome
			think(ctx, random)
		}
	}
}

func setAppSecret(ctx context.Context, via conn, version string) error {
	_, err := pb.NewSecretServiceClient(via).SetSecret(ctx, &pb.SetSecretRequest{Name: appSecret, Value: version, Version: version})
	return err
}

// startApp stores what the first release needs.
func (l *load) startApp(ctx context.Context, random *rand.Rand) error {
	version := newID(random)
	return retry(ctx, random, func(ctx context.Context) error { return setAppSecret(ctx, l.sim.ask(l.sim.nodes[0]), version) })
}

// components returns a new version of the app.
func (l *load) components() []*pb.Component {
	version := fmt.Sprint(l.versions.Add(1))
	component := func(name, module string, count uint32, policy pb.PolicyType) *pb.Component {
		return &pb.Component{Name: name, Count: count, Spec: &pb.InstanceSpec{
			Name: appName + "." + name, ModuleHash: module, Env: map[string]string{"VERSION": version},
			Secrets: map[string]string{"KEY": appSecret}, RestartPolicy: &pb.RestartPolicy{PolicyType: policy},
			ReleaseStep: name == "step",
		}}
	}
	return []*pb.Component{
		component("main", l.sim.module, 2, pb.PolicyType_POLICY_TYPE_ALWAYS),
		component("step", l.sim.stepModule, 1, pb.PolicyType_POLICY_TYPE_NEVER),
	}
}

// stepStart tells the starts of steps apart.
type stepStart struct {
	node string
	at   time.Time
}

// stepWatch receives the lists of all agents, without the network.
type stepWatch struct {
	grpc.ServerStream

	starts map[string]stepStart // by version
	mains  []*pb.Instance       // those that run and are not judged yet
	bootID string               // of the last page
	seq    uint64
}

// watchSteps checks all the time that each version's step starts once, and comes first.
func (s *Sim) watchSteps(ctx context.Context) {
	w := &stepWatch{starts: map[string]stepStart{}}
	have := map[*life]*pb.NodeAgentServiceListInstancesRequest{}
	for sleep(ctx, lookEvery) == nil {
		for _, l := range s.alive() {
			if err := l.agentService().ListInstances(have[l], w); err != nil {
				s.fail(err)
				return
			}
			have[l] = &pb.NodeAgentServiceListInstancesRequest{HaveBootId: w.bootID, HaveSeq: w.seq}
		}
		for _, i := range w.mains {
			version := i.GetSpec().GetEnv()["VERSION"]
			if step, ran := w.starts[version]; !ran || i.GetStartedAt().AsTime().Sub(step.at) < stepTakes {
				s.fail(fmt.Errorf("version %s runs since %s, before its step has ended: %+v", version, i.GetStartedAt().AsTime(), step))
				return
			}
		}
		w.mains = nil
	}
}

// signer checks proofs like the leaders, whose cluster has no authority.
var signer = fact.NewSigner(nil, nil)

// Send takes a page of a list.
func (w *stepWatch) Send(page *pb.NodeAgentServiceListInstancesResponse) error {
	w.bootID, w.seq = page.GetBootId(), page.GetSeq()
	for _, i := range page.GetInstances() {
		if fact.Live(i.GetStatus()) && !signer.Proves(i) {
			return fmt.Errorf("instance %s has lost its proof on the way to node %s", i.GetInstanceId(), i.GetNodeName())
		}
		if i.GetSpec().GetApp() != appName || i.GetStatus() != pb.InstanceStatus_INSTANCE_STATUS_RUNNING {
			continue
		}
		if !i.GetSpec().GetReleaseStep() {
			w.mains = append(w.mains, i)
			continue
		}
		version, start := i.GetSpec().GetEnv()["VERSION"], stepStart{i.GetNodeName(), i.GetStartedAt().AsTime()}
		if first, ran := w.starts[version]; ran && first != start {
			return fmt.Errorf("the step of version %s, instance %s, has started twice: %+v and %+v",
				version, i.GetInstanceId(), first, start)
		}
		w.starts[version] = start
	}
	return nil
}

// stillReleasing returns the releases of the apps that the leader has not ended.
func (s *Sim) stillReleasing(round int) (found []chaos.Violation) {
	for _, r := range s.nodes[0].current().life.fsm.NewestReleases() {
		if (r.GetApp() == appName || r.GetApp() == copiesApp) && r.GetEndedAt() == nil {
			found = append(found, chaos.Violation{
				Round: round, Problem: "a release does not end", Instance: r.GetApp(), Details: r.String(),
			})
		}
	}
	return found
}
