package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	"github.com/wasmatrix/wasmatrix/controlplane/providers"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// A trial comes before the migrations and the release, and lasts as long as its call. The leader
// plans it, and passes messages between the caller and one voter. The metadata only learns of a
// failure, as a release that has changed nothing. After a fault, the caller begins again.

type (
	trialCaller = grpc.BidiStreamingServer[pb.TryReleaseRequest, pb.TryReleaseResponse]
	trialNode   = grpc.BidiStreamingClient[pb.RunTrialRequest, pb.RunTrialResponse]
)

// trialService has releases tried.
type trialService struct {
	pb.UnimplementedTrialServiceServer

	apps *appService
}

// TryRelease implements the RPC of that name.
func (t *trialService) TryRelease(caller trialCaller) error {
	first, err := caller.Recv()
	if err != nil {
		return err
	}
	l, err := t.apps.open(caller.Context())
	if err != nil {
		return err
	}
	ctx, cancel := l.WhileLeading(caller.Context())
	defer cancel()
	trial, err := t.apps.services.running.begin(ctx, first)
	if err != nil {
		return err
	}
	end := sync.OnceFunc(func() { t.apps.services.running.end(trial) })
	defer end()
	resp := &pb.TryReleaseResponse{}
	resp.Result, err = t.apps.try(l, trial, caller)
	switch how, failure := trial.canceled(), resp.GetResult().GetFailure(); {
	case how != nil:
		if how.next != "" { // a rollback takes back the release that it has superseded
			if _, err := t.apps.recordFailedTrial(ctx, l, trial, &pb.TrialFailure{Message: how.Error()}); err != nil {
				return rpc.Errorf(rpc.Internal, "record that the trial was canceled: %s", rpc.FromError(err).Message)
			}
		}
		return rpc.Errorf(rpc.InvalidRequest, "the trial has ended, and nothing has changed: %w", how)
	case failure.GetComponent() != "" && !first.GetPlan():
		resp.Release, err = t.apps.recordFailedTrial(ctx, l, trial, failure)
	}
	if err != nil && l.Ctx.Err() != nil {
		return t.apps.services.NotLeading()
	} else if err != nil {
		return err
	}
	end() // or the caller's own release could find it
	return caller.Send(resp)
}

// CancelTrials implements the RPC of that name.
func (t *trialService) CancelTrials(ctx context.Context, req *pb.CancelTrialsRequest) (*pb.CancelTrialsResponse, error) {
	all := t.apps.services.running.of(req.GetApp())
	for _, trial := range all {
		trial.cancel(&cancellation{by: userOf(ctx, req.GetCanceledBy())})
	}
	return &pb.CancelTrialsResponse{Canceled: uint32(len(all))}, nil
}

// try runs the trial that a release needs. The result is empty if it needs none.
func (a *appService) try(l *Lead, trial *runningTrial, caller trialCaller) (*pb.TrialResult, error) {
	order, err := a.planTrial(trial.ctx, l, trial.request)
	if err != nil {
		return nil, err
	}
	if len(order.GetRuns()) == 0 && !trial.request.GetMigrates() {
		return &pb.TrialResult{}, nil
	}
	return a.runTrial(l, trial, order, caller)
}

// planTrial returns the order for a node, or the error that StartRelease would return.
func (a *appService) planTrial(ctx context.Context, l *Lead, first *pb.TryReleaseRequest) (*pb.TrialOrder, error) {
	s, req := a.services, first.GetRelease()
	h := s.apps.History(req.GetApp())
	next, needed, err := a.planTried(ctx, l, h, req)
	if err != nil {
		return nil, err
	}
	if !needed {
		next.Steps = nil
	}
	if err := l.rollouts.fit(next); err != nil {
		return nil, l.placer.Unplaced(err)
	}
	order := &pb.TrialOrder{
		App: next.GetApp(), Fence: l.Fence, Runs: h.Trial(next, first.GetMigrates(), s.apps.Records),
		Specs: fact.SpecsOf(slices.Concat(h.Current().GetComponents(), next.GetComponents())),
	}
	order.NeedsDatabases = first.GetMigrates() || slices.ContainsFunc(order.GetRuns(), func(run *pb.TrialRun) bool {
		return s.usesDatabases(run.GetNext().GetSpec()) || s.usesDatabases(run.GetRunning().GetSpec())
	})
	equip := func(v *pb.TrialVersion, find func(name string) *pb.Secret) {
		v.Secrets, v.ModuleSources = map[string]*pb.Secret{}, l.modules.Sources(v.GetSpec(), next.GetModuleNodeIds())
		for _, name := range fact.SecretsOf(v.GetSpec()) {
			if secret := find(name); secret != nil {
				v.Secrets[name] = secret
			}
		}
	}
	for _, run := range order.GetRuns() {
		if err := l.providers.ReadyGrants(ctx, run.GetNext().GetSpec(), true); err != nil {
			return nil, fmt.Errorf("component %s: %w", run.GetComponent(), err)
		}
		if equip(run.GetNext(), s.apps.secretsWith(req.GetSecrets())); run.GetRunning() != nil {
			equip(run.GetRunning(), s.apps.secretsWith(nil))
		}
	}
	return order, nil
}

// usesDatabases reports whether the guests of a spec can reach the replicated databases.
func (s *Services) usesDatabases(spec *pb.InstanceSpec) bool {
	return spec.GetVolume() != "" || slices.ContainsFunc(spec.GetGrants(), func(g *pb.Grant) bool {
		p, known := s.FSM.Provider(g.GetCapabilityId())
		return known && providers.Replicates(p) && capability.GroupOf(p.GetProviderType()) == capability.DatabasesGroup
	})
}

// planTried returns the release that is tried, with its changes, and whether it is needed.
func (a *appService) planTried(
	ctx context.Context, l *Lead, h release.History, req *pb.StartReleaseRequest,
) (next *pb.Release, needed bool, err error) {
	s := a.services
	if len(req.GetComponents()) == 0 || req.GetPause() || req.GetResume() != "" || req.Restart != nil {
		return nil, false, rpc.Errorf(rpc.InvalidRequest, "only a deploy has a trial; begin with a release that has components")
	}
	if err := s.apps.checkNotRestoring(req.GetApp()); err != nil {
		return nil, false, err
	}
	if next, err = a.requested(ctx, h, req); err != nil {
		return nil, false, err
	}
	existing := slices.DeleteFunc(slices.Clone(req.GetSecrets()), func(given *pb.SetSecretRequest) bool {
		return s.FSM.Secret(given.GetName()) == nil // the deploy creates it after the trial
	})
	if _, _, err := s.apps.secretsFor(h, next, existing); err != nil {
		return nil, false, err
	}
	return next, h.PlanProven(next, s.apps.Records, l.notary.Proven), nil
}

// runTrial has the best node that takes the order run the trial.
func (a *appService) runTrial(l *Lead, trial *runningTrial, order *pb.TrialOrder, caller trialCaller) (*pb.TrialResult, error) {
	refusal := errors.New("no voter is available")
	for _, node := range l.rollouts.trialNodes(order) {
		m, _ := a.services.Member(node.NodeID)
		ctx, done := a.services.WhileReachable(trial.ctx, m)
		stream, err := orderTrial(ctx, a.services.Trials(m), order)
		if err != nil {
			done()
			refusal = fmt.Errorf("node %s: %s", node.Name, rpc.FromError(err).Message)
			continue
		}
		result, err := trial.relay(caller, stream)
		if err != nil {
			err = cmp.Or(context.Cause(ctx), err)
		}
		done()
		return result, err
	}
	return nil, rpc.Errorf(rpc.CommunicationFailure, "%w", refusal) // a fault must not let a bad release through
}

// trialNodes returns the nodes that can run a trial, the best first.
func (ro *rollouts) trialNodes(order *pb.TrialOrder) []placement.Candidate {
	var need uint64
	var homes []string
	for _, run := range order.GetRuns() {
		for _, i := range ro.apps.Records(fact.DataName(run.GetNext().GetSpec())) {
			if view.Live(i) {
				need, homes = max(need, ro.usages.Gauge(ro.ledger.Get).Peak(i)), append(homes, i.GetNodeId())
			}
		}
	}
	var nodes []placement.Candidate
	ro.ledger.Look(func(now ledger.Now) { nodes = ro.placer.Candidates(now, nil) })
	return placement.ForTrial(nodes, need, homes)
}

// orderTrial returns when a node has opened its overlay.
func orderTrial(ctx context.Context, node pb.NodeTrialServiceClient, order *pb.TrialOrder) (trialNode, error) {
	stream, err := node.RunTrial(ctx)
	if err != nil {
		return nil, err
	}
	if err := stream.Send(&pb.RunTrialRequest{Order: order}); err != nil && !errors.Is(err, io.EOF) { // Recv has the reason
		return nil, err
	}
	_, err = stream.Recv()
	return stream, err
}

// relay passes the migrations to the node, and its progress to the caller.
func (t *runningTrial) relay(caller trialCaller, node trialNode) (*pb.TrialResult, error) {
	for {
		req, err := caller.Recv()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		if err := node.Send(&pb.RunTrialRequest{Migration: req.GetMigration()}); errors.Is(err, io.EOF) {
			break // an earlier migration has failed
		} else if err != nil {
			return nil, err
		}
	}
	if err := node.CloseSend(); err != nil {
		return nil, err
	}
	if err := caller.Send(&pb.TryReleaseResponse{}); err != nil { // guests may run from now on
		return nil, err
	}
	for {
		resp, err := node.Recv()
		if err != nil || resp.GetResult() != nil {
			return resp.GetResult(), err
		}
		t.failsFor(resp.GetProgress().GetPreparation().GetPhase() == pb.Preparation_PHASE_CHECKING)
		if err := caller.Send(&pb.TryReleaseResponse{Progress: resp.GetProgress()}); err != nil {
			return nil, err
		}
	}
}

// recordFailedTrial stores a release that has failed before it changed anything. It returns nil if
// there is no release to store, because only migrations were new or somebody else changes the app.
func (a *appService) recordFailedTrial(
	ctx context.Context, l *Lead, trial *runningTrial, failure *pb.TrialFailure,
) (recorded *pb.Release, err error) {
	s, req := a.services, trial.request.GetRelease()
	err = l.rollouts.exclusively(ctx, func() error {
		h := s.apps.History(req.GetApp())
		if recorded = h.Find(req.GetReleaseId()); recorded != nil || h.Active() != nil {
			return nil
		}
		next, needed, err := a.planTried(ctx, l, h, req)
		if err != nil || !needed || s.apps.occupied(h, next) != "" {
			return nil //nolint:nilerr // the failure of the trial says more
		}
		release.Fail(next, failure.GetComponent(),
			&pb.StartFailure{ErrorCode: string(rpc.InvalidRequest), Message: "in its trial: " + failure.GetMessage()}, s.apps.Records)
		if how := trial.canceled(); how != nil {
			next.CanceledBy, next.SupersededBy = how.by, how.next
		}
		recorded = next
		return l.rollouts.put(next)
	})
	return release.Shown(recorded), err
}
