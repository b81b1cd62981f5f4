package launch

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// preparationEvery is how often a starting instance is asked how far its preparation is.
	preparationEvery = 500 * time.Millisecond
	// startAgain is the pause between two requests for instances that are still starting.
	startAgain = 200 * time.Millisecond
)

// startBatch starts instances and waits until they run or have failed. A node may have to fetch and
// compile the module first, which can take minutes: --timeout limits only the time without
// progress.
func startBatch(
	ctx context.Context, c *client.Client, req *pb.StartInstanceRequest, progress *startProgress,
) (*pb.StartInstanceResponse, error) {
	watch := watchPreparation(ctx, c, req.GetInstanceIds(), progress)
	defer watch.close()
	for began := time.Now(); ; {
		asked := time.Now()
		resp, err := client.Ask(ctx, c, c.Control.StartInstance, req)
		switch starting := firstStarting(resp.GetInstances()); {
		case timedOut(resp, err) && watch.lastProgress().After(asked):
			continue // the same ids find what this request has begun
		case timedOut(resp, err) && time.Since(watch.lastProgress()) < c.Timeout:
			// The request has joined the previous one just as that timed out.
		case err != nil || starting == nil:
			return resp, err
		case time.Since(began) > c.Timeout && time.Since(watch.lastProgress()) > c.Timeout:
			return nil, rpc.Errorf(rpc.Timeout, "instance %s is still starting on node %s; `wasmatrix inspect %s` shows its status",
				starting.GetInstanceId(), starting.GetNodeName(), starting.GetInstanceId())
		}
		select { // an earlier request has started them
		case <-time.After(startAgain):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// timedOut reports whether a request ended before its instances started. The leader may have
// noticed first, and then names the instances.
func timedOut(resp *pb.StartInstanceResponse, err error) bool {
	return rpc.CodeOf(err) == rpc.Timeout || slices.ContainsFunc(resp.GetFailures(), func(f *pb.StartFailure) bool {
		return f.GetErrorCode() == string(rpc.Timeout)
	})
}

func firstStarting(instances []*pb.Instance) *pb.Instance {
	n := slices.IndexFunc(instances, func(i *pb.Instance) bool {
		return i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_STARTING
	})
	if n < 0 {
		return nil
	}
	return instances[n]
}

// preparationWatch follows how nodes fetch and compile the module of starting instances.
type preparationWatch struct {
	cancel context.CancelFunc
	ended  chan struct{}

	mu       sync.Mutex // guards progress
	progress time.Time  // when the last step forward was seen
}

func watchPreparation(ctx context.Context, c *client.Client, ids []string, progress *startProgress) *preparationWatch {
	ctx, cancel := context.WithCancel(ctx)
	w := &preparationWatch{cancel: cancel, ended: make(chan struct{})}
	go func() {
		defer close(w.ended)
		w.run(ctx, c, ids, progress)
	}()
	return w
}

// watchUpdate is like watchPreparation for the instances that an update starts. A scheduled run for
// which the update waits counts as progress, because the leader limits that wait.
func watchUpdate(ctx context.Context, c *client.Client, u *pb.Update) *preparationWatch {
	ctx, cancel := context.WithCancel(ctx)
	w := &preparationWatch{cancel: cancel, ended: make(chan struct{})}
	progress := watchStarts(ctx, c, []string{u.GetUpdateId()}) // shows only what is told
	go func() {
		defer close(w.ended)
		defer progress.close()
		sayWaiting := sync.OnceFunc(func() {
			c.IO.Remark("waiting for the run of %s to finish, for up to 5 minutes or its run-timeout", u.GetName())
		})
		for retry.Pause(ctx, preparationEvery) {
			// UpdateInstances reports errors. Without an answer there is no progress to see.
			list, _ := c.FetchInstances(ctx, &pb.ListInstancesRequest{Name: u.GetName()})
			if list == nil {
				continue
			}
			var ids []string
			for _, i := range list.Instances {
				switch isNew := i.GetSpec().GetUpdateId() == u.GetUpdateId(); {
				case isNew && i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_STARTING:
					ids = append(ids, i.GetInstanceId())
				case !isNew && fact.Live(i.GetStatus()) && fact.InRun(i):
					sayWaiting()
					w.advance()
				}
			}
			w.run(ctx, c, ids, progress)
		}
	}()
	return w
}

// run looks at the first instance that is still starting, until there is none or ctx ends.
func (w *preparationWatch) run(ctx context.Context, c *client.Client, ids []string, progress *startProgress) {
	tick := time.Tick(min(preparationEvery, c.Timeout/4+1))
	var before *pb.Preparation
	compilingSince := time.Time{}
	for len(ids) > 0 {
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
		// StartInstance reports errors. Without an answer there is no progress to see.
		resp, err := c.Control.QueryInstance(ctx, &pb.QueryInstanceRequest{Ref: ids[0]})
		now := resp.GetPreparation()
		switch {
		case err != nil:
			continue
		case resp.GetInstance().GetStatus() != pb.InstanceStatus_INSTANCE_STATUS_STARTING:
			ids = ids[1:]
			continue
		case now.GetPhase() == pb.Preparation_PHASE_COMPILING:
			if compilingSince.IsZero() {
				compilingSince = time.Now()
			}
			progress.prepare("compiling the module on node %s (%s)%s",
				resp.GetInstance().GetNodeName(), time.Since(compilingSince).Round(time.Second), output.Bar(now.GetCompiledPercent()))
		case now.GetPhase() == pb.Preparation_PHASE_CHECKING:
			progress.prepare("waiting until %s answers on node %s",
				resp.GetInstance().GetSpec().GetHttpCheck(), resp.GetInstance().GetNodeName())
		case now.GetFetchedBytes() == before.GetFetchedBytes():
			continue
		default:
			progress.prepare("fetching the module on node %s: %s of %s",
				resp.GetInstance().GetNodeName(), output.Size(now.GetFetchedBytes()), output.Size(now.GetTotalBytes()))
		}
		before = now
		w.advance()
	}
}

func (w *preparationWatch) advance() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.progress = time.Now()
}

func (w *preparationWatch) lastProgress() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.progress
}

func (w *preparationWatch) close() {
	w.cancel()
	<-w.ended
}
