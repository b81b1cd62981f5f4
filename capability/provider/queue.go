package provider

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/capability/queue"
	"github.com/wasmatrix/wasmatrix/capability/sql/replica"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Queues are in the replicated databases, so no node opens an engine for them.
var _ = register(capability.TypeQueue, driver{
	open: func(Engines, context.Context, Definition) (Engine, error) {
		return Engine{}, capability.Errorf(capability.Internal, "queues run only on the leader of the databases")
	},
	local:  func(h *Host, e *entry, _ capability.Call) (any, error) { return h.queues.Provider(quotaOf(e)), nil },
	remote: func(r remote) any { return queues{r} },
	serve:  serveQueues,
})

// reportWithin limits a report. A worker must try another node well before its leases expire.
const reportWithin = 2 * time.Second

// Queues returns the queues for operators. They work on the leader of the databases.
func (h *Host) Queues() *queue.Queues { return h.queues }

// queueLimits returns the limits of the databases that hold jobs.
func (h *Host) queueLimits() replica.Limits {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if e := h.entries[capability.QueueDatabases]; e != nil && e.databases {
		return limitsOf(e, "")
	}
	return replica.Limits{Quota: capability.DefaultDatabaseQuota, Patience: capability.DefaultTimeout}
}

func quotaOf(e *entry) queue.Quota {
	return queue.Quota{ProviderID: e.def.ID, Bytes: e.def.Settings.QueueQuota}
}

// queues calls the leader of the databases for one instance, whichever node that is.
type queues struct{ remote }

// Send implements [capability.Queues].
func (r queues) Send(ctx context.Context, q capability.QueueName, j capability.Job) (string, error) {
	resp, err := r.lead(ctx, r.def.Settings.Timeout, &pb.InvokeCapabilityRequest{Operation: &pb.InvokeCapabilityRequest_SendJob{
		SendJob: &pb.SendJobRequest{Name: q.Full(), Id: j.ID, Data: j.Data, Key: j.Key, Delay: durationpb.New(j.Delay)},
	}})
	if e := capability.FromError(err); e != nil && e.Status == capability.Timeout {
		err = capability.Errorf(capability.Timeout, "it is unknown whether the job was sent: %w", err)
	}
	return resp.GetSentJob().GetId(), err
}

// SendWith implements [capability.Queues].
func (r queues) SendWith(
	run func(capability.Statement) (capability.Result, error), q capability.QueueName, j capability.Job,
) (string, error) {
	return queue.Insert(run, q, j, quotaOf(r.entry))
}

// Claim implements [capability.Queues].
func (r queues) Claim(ctx context.Context, _ capability.QueueName, c *pb.ClaimJobs) (*pb.ClaimedJobs, error) {
	req := &pb.InvokeCapabilityRequest{Operation: &pb.InvokeCapabilityRequest_ClaimJobs{ClaimJobs: c}}
	resp, err := r.lead(ctx, capability.ClaimWait+reportWithin, req)
	return resp.GetClaimedJobs(), err
}

// Report implements [capability.Queues].
func (r queues) Report(ctx context.Context, _ capability.QueueName, report *pb.ReportJobs) (*pb.ReportedJobs, error) {
	req := &pb.InvokeCapabilityRequest{Operation: &pb.InvokeCapabilityRequest_ReportJobs{ReportJobs: report}}
	resp, err := r.lead(ctx, reportWithin, req)
	return resp.GetReportedJobs(), err
}

// lead repeats a call until the leader has answered it. If the time runs out, the error has the
// status Timeout if an attempt may have been carried out.
func (r queues) lead(
	ctx context.Context, within time.Duration, req *pb.InvokeCapabilityRequest,
) (*pb.InvokeCapabilityResponse, error) {
	limited, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	req.Caller = callerOf(r.call)
	status := capability.Unavailable
	for tried := 0; ; tried++ {
		resp, again, err := r.attempt(limited, req)
		e := capability.FromError(err)
		switch {
		case e == nil:
			return resp, nil
		case e.Status == capability.Timeout:
			status = capability.Timeout
		case !again && status != capability.Timeout:
			return nil, e
		}
		if again && tried > 0 { // the first answer has usually named the leader
			select {
			case <-time.After(retryDelay):
			case <-limited.Done():
			}
		}
		if ctx.Err() != nil {
			return nil, capability.FromError(ctx.Err())
		}
		if !again || limited.Err() != nil {
			return nil, capability.Errorf(status, "%w", e)
		}
	}
}

// attempt makes a call on the node that probably leads. again reports whether it may succeed on
// another.
func (r queues) attempt(
	ctx context.Context, req *pb.InvokeCapabilityRequest,
) (_ *pb.InvokeCapabilityResponse, again bool, _ error) {
	h := r.host
	if h.leads(r.entry) {
		resp, err := h.invoke(ctx, r.call, req)
		return resp, errors.Is(err, replica.ErrAgain) || err != nil && !h.leads(r.entry), err
	}
	leader := h.databasesLeader()
	peers := slices.DeleteFunc(r.current().peers(leader), func(p peer) bool { return p.id == h.cfg.NodeID })
	if len(peers) == 0 {
		return nil, true, capability.Errorf(capability.Unavailable, "no reachable node serves provider %q", r.def.ID)
	}
	to := peers[0]
	if to.id != leader {
		to = peers[rand.N(len(peers))] //nolint:gosec // any node will do
	}
	ctx, cancel := h.whileLeading(ctx, to.id)
	defer cancel()
	resp, err := to.InvokeCapability(ctx, req)
	if err == nil {
		if to.id != leader {
			h.sqlLeader.Store(&to.id)
		}
		return resp, false, nil
	}
	e, answered := fromWire(err)
	switch hint := rpc.FromError(err).Details[detailLeader]; {
	case hint != "":
		h.sqlLeader.Store(&hint)
	case answered && e.Status != capability.Unavailable && e.Status != capability.Timeout:
		return nil, false, e
	default:
		h.sqlLeader.Store(nil)
	}
	if !answered && !unsent(err) {
		e = capability.Errorf(capability.Timeout, "the leader of the databases has not answered: %w", e)
	}
	return nil, true, e
}

// whileLeading returns a context that ends when this node knows that another one than nodeID leads
// the databases. gRPC takes much longer to give up a node that is frozen or cut off.
func (h *Host) whileLeading(ctx context.Context, nodeID string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	var watch func()
	watch = func() {
		if leader, _ := h.cfg.Databases.Leader(); leader != "" && leader != nodeID {
			cancel()
		} else if ctx.Err() == nil {
			time.AfterFunc(watchEvery, watch)
		}
	}
	if h.cfg.Databases == nil {
		return ctx, cancel
	}
	first := time.AfterFunc(watchEvery, watch)
	return ctx, func() {
		first.Stop()
		cancel()
	}
}

func serveQueues(ctx context.Context, in *invocation) (known bool, err error) {
	switch op := in.req.GetOperation().(type) {
	case *pb.InvokeCapabilityRequest_SendJob:
		j := op.SendJob
		id, err := in.session.SendJob(ctx, in.id, j.GetName(),
			capability.Job{ID: j.GetId(), Data: j.GetData(), Key: j.GetKey(), Delay: j.GetDelay().AsDuration()})
		in.resp.Result = &pb.InvokeCapabilityResponse_SentJob{SentJob: &pb.SendJobResponse{Id: id}}
		return true, err
	case *pb.InvokeCapabilityRequest_ClaimJobs:
		jobs, err := in.session.ClaimJobs(ctx, in.id, op.ClaimJobs)
		in.resp.Result = &pb.InvokeCapabilityResponse_ClaimedJobs{ClaimedJobs: jobs}
		return true, err
	case *pb.InvokeCapabilityRequest_ReportJobs:
		reported, err := in.session.ReportJobs(ctx, in.id, op.ReportJobs)
		in.resp.Result = &pb.InvokeCapabilityResponse_ReportedJobs{ReportedJobs: reported}
		return true, err
	}
	return false, nil
}
