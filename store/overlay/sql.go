package overlay

import (
	"context"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/queue"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// databases is a provider of type sql for one instance.
type databases struct {
	overlay *Overlay
	call    capability.Call
	dialect capability.Dialect
}

// Dialect implements [capability.SQL].
func (d databases) Dialect() capability.Dialect { return d.dialect }

// Connect implements [capability.SQL].
func (d databases) Connect(name string, _ bool) capability.SQLConn {
	id := d.call.Grant.GetCapabilityId()
	if d.dialect != capability.SQLite {
		return serverConn{d.overlay, id}
	}
	return d.overlay.connect(id, name, d.call.Caller.Database(), d.call.KeepsVolume(name))
}

// conn is a connection to a replicated database.
type conn struct {
	*replica.SandboxConn

	overlay           *Overlay
	providerID, owner string
	keepsVolume       bool
}

func (o *Overlay) connect(providerID, name, owner string, keepsVolume bool) capability.SQLConn {
	if o.databases == nil {
		return serverConn{o, providerID}
	}
	return conn{o.databases.Connect(providerID, name), o, providerID, owner, keepsVolume}
}

// Run implements [capability.SQLConn].
func (c conn) Run(ctx context.Context, s capability.Statement) (capability.Result, error) {
	o := c.overlay
	limits := o.cfg.Limits(c.providerID, c.owner)
	s.Spool = o.spools.For(&s, ram.TrialOf(o.cfg.App), limits.Quota)
	if c.keepsVolume {
		limits.Quota = capability.VolumeQuota
		if s.Operation == capability.AskVolumeRoom && o.cfg.VolumeRoom != nil {
			s.AnswerVolumeRoom(o.cfg.VolumeRoom())
		}
	}
	r, err := c.SandboxConn.Run(ctx, s, limits)
	r.Settle(s.Spool, err == nil)
	switch e := capability.FromError(err); {
	case e == nil:
		return r, nil
	case e.Status == capability.Internal, e.Status == capability.Exhausted && s.InParts && o.cfg.Memory.Short():
		return r, o.fault(e) // a temporary file or a spool has failed
	default:
		return r, e
	}
}

// serverConn stands for a connection to a server outside of the cluster, or to databases that the
// overlay doesn't have.
type serverConn struct {
	overlay    *Overlay
	providerID string
}

// Run implements [capability.SQLConn].
func (c serverConn) Run(context.Context, capability.Statement) (capability.Result, error) {
	return capability.Result{}, c.overlay.Refuse("provider " + c.providerID)
}

// Close implements [capability.SQLConn].
func (serverConn) Close() {}

// queues is a provider of type queue. Its jobs are rows in the overlay, and no worker gets them.
type queues struct {
	overlay *Overlay
	quota   queue.Quota
}

// Send implements [capability.Queues]. It leaves the next jobs to further calls.
func (p queues) Send(ctx context.Context, q capability.QueueName, j capability.Job) (string, error) {
	c := p.overlay.connect(capability.QueueDatabases, q.Database, q.Database, false)
	defer c.Close()
	return queue.InsertAlone(func(s capability.Statement) (capability.Result, error) { return c.Run(ctx, s) }, q, j, p.quota)
}

// SendWith implements [capability.Queues].
func (p queues) SendWith(
	run func(capability.Statement) (capability.Result, error), q capability.QueueName, j capability.Job,
) (string, error) {
	return queue.Insert(run, q, j, p.quota)
}

// Claim implements [capability.Queues]. It waits as for an empty queue.
func (queues) Claim(ctx context.Context, _ capability.QueueName, _ *pb.ClaimJobs) (*pb.ClaimedJobs, error) {
	if !retry.Pause(ctx, capability.ClaimWait) {
		return nil, capability.FromError(ctx.Err())
	}
	return &pb.ClaimedJobs{}, nil
}

// Report implements [capability.Queues].
func (queues) Report(context.Context, capability.QueueName, *pb.ReportJobs) (*pb.ReportedJobs, error) {
	return &pb.ReportedJobs{}, nil
}
