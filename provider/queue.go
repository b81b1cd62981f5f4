package provider

import (
	"cmp"
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/queue"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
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
func (h *Host) queueLimits() replica.Limits { return h.databaseLimits(capability.QueueDatabases, "") }

// databaseLimits returns the limits of a provider's replicated databases, or else the defaults.
func (h *Host) databaseLimits(providerID, owner string) replica.Limits {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if e := h.entries[providerID]; e != nil && e.databases {
		return limitsOf(e, owner)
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
	req := &pb.InvokeCapabilityRequest{Operation: &pb.InvokeCapabilityRequest_SendJob{SendJob: jobRequest(q, j)}}
	for _, next := range j.Next {
		req.NextJobs = append(req.NextJobs, jobRequest(q, next))
	}
	resp, err := r.lead(ctx, r.def.Settings.Timeout, req)
	if e := capability.FromError(err); e != nil && e.Status == capability.Timeout {
		err = capability.Errorf(capability.Timeout, "it is unknown whether the job was sent: %w", err)
	}
	return resp.GetSentJob().GetId(), err
}

func jobRequest(q capability.QueueName, j capability.Job) *pb.SendJobRequest {
	return &pb.SendJobRequest{Name: q.Full(), Id: j.ID, Data: j.Data, Key: j.Key, Delay: durationpb.New(j.Delay)}
}

func jobOf(j *pb.SendJobRequest) capability.Job {
	return capability.Job{ID: j.GetId(), Data: j.GetData(), Key: j.GetKey(), Delay: j.GetDelay().AsDuration()}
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
	var (
		resp *pb.InvokeCapabilityResponse
		last *capability.Error
	)
	status := capability.Unavailable
	final := r.host.databasesLeader.Ask(limited, r.voters, func(ctx context.Context, nodeID string) (again bool, leader string) {
		if resp, last, again, leader = r.attempt(ctx, nodeID, req); last != nil && last.Status == capability.Timeout {
			status = capability.Timeout
		}
		return again, leader
	})
	switch {
	case final && last == nil:
		return resp, nil
	case final && status != capability.Timeout:
		return nil, last
	case ctx.Err() != nil:
		return nil, capability.FromError(ctx.Err())
	}
	return nil, capability.Errorf(status, "%w", cmp.Or(last, r.unreachable()))
}

// attempt makes a call on a node. See [raftgroup.Attempt] for the last results.
func (r queues) attempt(
	ctx context.Context, nodeID string, req *pb.InvokeCapabilityRequest,
) (_ *pb.InvokeCapabilityResponse, _ *capability.Error, again bool, leader string) {
	if h := r.host; h.leads(r.entry) && nodeID == h.cfg.NodeID {
		resp, err := h.invoke(ctx, r.call, req)
		return resp, capability.FromError(err), errors.Is(err, replica.ErrAgain) || err != nil && !h.leads(r.entry), ""
	}
	resp, err := r.current().invokeOn(ctx, nodeID, req)
	if err == nil {
		return resp, nil, false, ""
	}
	e, answered := fromWire(err)
	if !answered && !unsent(err) {
		e = capability.Errorf(capability.Timeout, "the leader of the databases has not answered: %w", e)
	}
	leader = rpc.FromError(err).Details[detailLeader]
	return nil, e, leader != "" || !answered || e.Status == capability.Unavailable || e.Status == capability.Timeout, leader
}

func serveQueues(ctx context.Context, in *invocation) (known bool, err error) {
	switch op := in.req.GetOperation().(type) {
	case *pb.InvokeCapabilityRequest_SendJob:
		j := jobOf(op.SendJob)
		for _, next := range in.req.GetNextJobs() {
			j.Next = append(j.Next, jobOf(next))
		}
		id, err := in.session.SendJob(ctx, in.id, op.SendJob.GetName(), j)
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
