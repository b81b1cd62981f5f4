package controlplane

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// carryOutUpdates carries out the updates in the metadata while this node leads.
func (up *updater) carryOutUpdates() {
	if up.recovery.waitRecovered(up.ctx) != nil { // before that, instances may be missing
		return
	}
	var work sync.WaitGroup
	defer work.Wait()
	begun := map[string]bool{} // ids of updates
	for {
		changed := up.fsm.Changed()
		for _, u := range up.fsm.Updates() {
			switch {
			case updateEnded(u):
				if time.Since(u.GetEndedAt().AsTime()) > keepUpdates {
					_ = up.cluster.Apply(up.ctx, raftfsm.DropUpdate(u.GetName())) // tried again with the next change
				}
			case !begun[u.GetUpdateId()]:
				begun[u.GetUpdateId()] = true
				work.Go(func() { up.carryOutUpdate(u) })
			}
		}
		select {
		case <-changed:
		case <-up.ctx.Done():
			return
		}
	}
}

// canAnswer reports whether an instance can answer a GET request for its route. If the old version
// can't, the new one needn't, either: it may only expect other requests.
func (up *updater) canAnswer(named []*pb.Instance) bool {
	n := slices.IndexFunc(named, func(i *pb.Instance) bool {
		return fact.ServesHTTP(i.GetSpec()) && i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_RUNNING
	})
	if n < 0 {
		return false
	}
	m, _ := up.member(named[n].GetNodeId())
	agent, err := up.agent(m)
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(up.ctx, callTimeout)
	defer cancel()
	resp, err := agent.TryInstance(ctx, &pb.TryInstanceRequest{InstanceId: named[n].GetInstanceId()})
	return err == nil && resp.GetAnswers() // otherwise its version may be too old
}

// startAll starts instances, and waits for them. It returns the failure that says most, if any, and
// how many instances failed. holders are nodes that are known to have their modules.
func (up *updater) startAll(ctx context.Context, starts []rollout.Start, holders []string) (worst *pb.StartFailure, failed int) {
	var (
		g        errgroup.Group
		mu       sync.Mutex // guards failures
		failures []*pb.StartFailure
	)
	g.SetLimit(updateAtOnce)
	for _, start := range starts {
		g.Go(func() error {
			if failure := up.startOne(ctx, start, holders); failure != nil {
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
	case f.GetErrorCode() == string(rpc.ResourceExhausted):
		return 2
	case rpc.Retryable(rpc.Errorf(rpc.Code(f.GetErrorCode()), "")):
		return 3
	}
	return 1
}

// startOne starts an instance. It waits for as long as a node fetches and compiles its module.
func (up *updater) startOne(ctx context.Context, start rollout.Start, holders []string) *pb.StartFailure {
	for {
		attempt, cancel := context.WithTimeout(ctx, relocateTimeout)
		resp, err := up.starter.start(attempt,
			&pb.StartInstanceRequest{Spec: start.Spec, InstanceIds: []string{start.ID}, ModuleNodeIds: holders})
		cancel()
		switch {
		case err == nil && len(resp.GetFailures()) > 0:
			err = rpc.Errorf(rpc.Code(resp.GetFailures()[0].GetErrorCode()), "%s", resp.GetFailures()[0].GetMessage())
		case err == nil:
			return nil
		}
		e := rpc.FromError(err)
		if i := up.ledger.Get(start.ID); e.Code == rpc.Timeout && i != nil && ctx.Err() == nil {
			if _, preparation := up.now(ctx, i); preparation != nil {
				continue // the same id finds what this call has begun
			}
		}
		return &pb.StartFailure{InstanceId: start.ID, ErrorCode: string(e.Code), Message: e.Message}
	}
}
