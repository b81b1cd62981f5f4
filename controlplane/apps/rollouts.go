package apps

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/controlplane/deployer"
	"github.com/wasmatrix/wasmatrix/controlplane/instances"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/controlplane/routing"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/calendar"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// startAtOnce limits how many instances of a name start in parallel.
	startAtOnce = 64
	// keepUpdates is how long the result of an update is known, so that callers who repeat their
	// request learn it.
	keepUpdates = calendar.Hour
)

// rollouts is the [deployer.Leader]. It also has what updates and releases do alike.
type rollouts struct {
	term     *leadership.Term
	nodes    *view.Directory
	cluster  view.Cluster
	fsm      *raftfsm.FSM
	local    view.LocalAgent
	ledger   *ledger.Ledger
	plans    *ledger.Term
	usage    *view.UsageReader
	usages   *view.Usages
	updating chan struct{}
	log      *slog.Logger
	apps     *Index
	secrets  *secretService
	notary   *leadership.Notary
	placer   *instances.Placer
	recovery *leadership.Recovery
	router   *routing.Router
	starter  *instances.Starter
	stopper  *instances.Stopper
	evictor  *instances.Evictor

	historyTime func() time.Time
	data        func() pb.DataServiceClient
	moreTasks   chan struct{} // has a token when a release has left tasks running

	mu       sync.Mutex                 // guards controls
	controls map[string]*releaseControl // by the id of the release
}

// run carries out the updates and releases in the metadata while this node leads.
func (ro *rollouts) run() {
	if ro.recovery.WaitRecovered(ro.term.Ctx) == nil { // before that, instances may be missing
		deployer.Run(ro.term.Ctx, ro)
	}
}

// InProgress implements [deployer.Leader]. It also deletes the results of old updates.
func (ro *rollouts) InProgress() (map[string]deployer.Rollout, <-chan struct{}) {
	all, changed := map[string]deployer.Rollout{}, ro.fsm.Changed()
	for _, u := range ro.fsm.Updates() {
		if !instances.UpdateEnded(u) {
			log := ro.log.With("name", u.GetName(), "update_id", u.GetUpdateId())
			all["update "+u.GetName()+" "+u.GetUpdateId()] = &updateRollout{rollouts: ro, update: u, log: log}
		} else if time.Since(u.GetEndedAt().AsTime()) > keepUpdates {
			_ = ro.cluster.Apply(ro.term.Ctx, raftfsm.DropUpdate(u.GetName())) // tried again with the next change
		}
	}
	for _, r := range ro.fsm.NewestReleases() {
		if release.InProgress(r) {
			log := ro.log.With("name", r.GetApp(), "release", r.GetNumber())
			all["release "+r.GetApp()+" "+r.GetReleaseId()] = &releaseRollout{rollouts: ro, release: r, log: log}
		}
	}
	return all, changed
}

func (ro *rollouts) MayDecide() bool { return ro.recovery.MayDecide() }

func (ro *rollouts) Preparing(starting []*pb.Instance) bool {
	i, _ := ro.apps.preparing(ro.term.Ctx, starting)
	return i != nil
}

// exclusively calls do while nobody else begins a rollout, or changes a release that has ended.
func (ro *rollouts) exclusively(ctx context.Context, do func() error) error {
	select {
	case ro.updating <- struct{}{}:
		defer func() { <-ro.updating }()
		return do()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// put tries once to store a release.
func (ro *rollouts) put(r *pb.Release) error {
	cmd, err := raftfsm.PutRelease(r)
	if err != nil {
		return err
	}
	return ro.cluster.Apply(ro.term.Ctx, cmd)
}

// store applies the command that put returns for an update or a release, and retries until that
// works. It returns false if the leadership ends first.
func store[R any](t *leadership.Term, log *slog.Logger, put func(R) (*pb.Command, error), r R) bool {
	for ; t.Ctx.Err() == nil; retry.Pause(t.Ctx, time.Second) {
		cmd, err := put(r)
		if err == nil {
			err = t.Cluster.Apply(t.Ctx, cmd)
		}
		if err == nil {
			return true
		}
		log.Warn("could not store the state of an update or a release; retrying", "err", err)
	}
	return false
}

// canAnswer reports whether an instance can answer a GET request for its route. If the old version
// can't, the new one needn't, either: it may only expect other requests.
func (ro *rollouts) canAnswer(named []*pb.Instance) bool {
	n := slices.IndexFunc(named, func(i *pb.Instance) bool {
		return fact.ServesHTTP(i.GetSpec()) && i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_RUNNING
	})
	if n < 0 {
		return false
	}
	m, _ := ro.nodes.Member(named[n].GetNodeId())
	agent := ro.nodes.Agent(m)
	ctx, cancel := context.WithTimeout(ro.term.Ctx, view.CallTimeout)
	defer cancel()
	resp, err := agent.TryInstance(ctx, &pb.TryInstanceRequest{InstanceId: named[n].GetInstanceId()})
	return err == nil && resp.GetAnswers() // otherwise its version may be too old
}

// startAll starts instances, and waits for them. It returns the failure that says most, if any, and
// how many instances failed. holders are nodes that are known to have their modules.
func (ro *rollouts) startAll(ctx context.Context, starts []rollout.Start, holders []string) (worst *pb.StartFailure, failed int) {
	var (
		g        errgroup.Group
		mu       sync.Mutex // guards failures
		failures []*pb.StartFailure
	)
	g.SetLimit(startAtOnce)
	for _, start := range starts {
		g.Go(func() error {
			if failure := ro.startOne(ctx, start, holders); failure != nil {
				mu.Lock()
				defer mu.Unlock()
				failures = append(failures, failure)
			}
			return nil
		})
	}
	_ = g.Wait() // errors are in failures
	if len(failures) == 0 {
		return nil, 0
	}
	worst = slices.MinFunc(failures, func(a, b *pb.StartFailure) int { return cmp.Compare(helpful(a), helpful(b)) })
	return worst, len(failures)
}

// helpful orders failures: those that another attempt can't help come first.
func helpful(f *pb.StartFailure) int {
	switch {
	case lacksRoom(f):
		return 2
	case instances.Retryable(f):
		return 3
	}
	return 1
}

// startOne starts an instance. It waits for as long as a node fetches and compiles its module.
func (ro *rollouts) startOne(ctx context.Context, start rollout.Start, holders []string) *pb.StartFailure {
	for {
		attempt, cancel := context.WithTimeout(ctx, instances.RelocateTimeout)
		resp, err := ro.starter.Start(attempt,
			&pb.StartInstanceRequest{Spec: start.Spec, InstanceIds: []string{start.ID}, ModuleNodeIds: holders}, start.Sources...)
		cancel()
		switch {
		case err == nil && len(resp.GetFailures()) > 0:
			err = rpc.Errorf(rpc.Code(resp.GetFailures()[0].GetErrorCode()), "%s", resp.GetFailures()[0].GetMessage())
		case err == nil:
			return nil
		}
		e := rpc.FromError(err)
		if i := ro.ledger.Get(start.ID); e.Code == rpc.Timeout && i != nil && ctx.Err() == nil {
			if _, preparation := ro.usage.Now(ctx, i); preparation != nil {
				continue // the same id finds what this call has begun
			}
		}
		return &pb.StartFailure{InstanceId: start.ID, ErrorCode: string(e.Code), Message: e.Message}
	}
}

// endedEarly returns the failure of a new instance that has ended.
func endedEarly(i *pb.Instance) *pb.StartFailure {
	why := "it was stopped"
	if rollout.KeepsExiting(i) {
		why = "it keeps exiting with code 0; a server must stay in the foreground, and gets no standard input"
	}
	return &pb.StartFailure{InstanceId: i.GetInstanceId(), ErrorCode: string(rpc.InvalidRequest),
		Message: "the new instance ended: " + cmp.Or(i.GetLastError(), why)}
}

func lacksRoom(f *pb.StartFailure) bool { return f.GetErrorCode() == string(rpc.ResourceExhausted) }
