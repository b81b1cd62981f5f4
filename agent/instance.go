package agent

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/agent/static"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/logging/tracing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob/links"
	"github.com/wasmatrix/wasmatrix/store/overlay"
)

var (
	// errStopped ends the context of an instance that was stopped.
	errStopped = errors.New("stopped by request")
	// errSlowStart ends the preparation of an instance that takes too long.
	errSlowStart = rpc.Errorf(rpc.Timeout, "fetching and compiling the module took too long")
)

// order holds what all instances of one start order have in common.
type order struct {
	hash     modulestore.Hash
	sources  []*pb.ModuleSource
	voterIDs []string
	// cause has the IDs of the request that carried the order.
	cause context.Context //nolint:containedctx // the instances outlive the call that carried the order
	// refused is set once the module has turned out not to run with this spec. The order's other
	// instances then fail at once.
	refused atomic.Pointer[rpc.Error]
	// compiling is set once the module has been fetched.
	compiling atomic.Bool
}

// stopRequest is the cause with which a stop request ends an instance's context.
type stopRequest struct {
	cause context.Context //nolint:containedctx // has the IDs of that request
	// How long HTTP requests may take to finish; 0 for the default.
	finishWithin time.Duration
}

func (s *stopRequest) Error() string { return errStopped.Error() }

// Unwrap returns errStopped.
func (s *stopRequest) Unwrap() error { return errStopped }

func stoppedBy(request context.Context) error {
	return &stopRequest{cause: tracing.Follow(context.Background(), request)}
}

// instance is a live instance, from the acceptance of its start order until its end. Only its
// supervisor, a goroutine of its own, advances it. Others may stop it, wait for it and read its
// record.
type instance struct {
	id         string
	generation uint64
	order      *order
	out        *output
	links      *links.Links
	components components
	classes    map[string]fact.Class // of its objects, by binding
	resumes    bool                  // it already ran before the agent restarted
	relocated  bool                  // it ran on another node before
	trial      *overlay.Overlay      // nil unless it is part of a trial, and unknown to the cluster

	pooled   bool         // its module is a Go server; set before any guest starts
	lostFile atomic.Bool  // the log says that files are lost
	lostRows atomic.Bool  // the same for a database
	prepared atomic.Bool  // the module is compiled
	checking atomic.Bool  // it waits for its check path to answer
	images   []*image     // its files; only the supervisor uses them
	assets   *static.Site // those of a Workers app, or nil; set before any guest starts

	labels context.Context //nolint:containedctx // only holds the labels of goroutines that run its guests

	ctx  context.Context // ends when the instance must end
	stop context.CancelCauseFunc

	left    chan struct{} // closed once the instance is no longer starting
	failure *rpc.Error    // why it could not be started; set before left is closed
	done    chan struct{} // closed once the instance has ended and its record says so

	// Only the supervisor uses these two.
	before   *instance       // the generation that this one replaces, until that has ended
	starting context.Context //nolint:containedctx // the start request's IDs and span, until the instance has started

	access access // has its own lock
	spent  spent  // has its own lock
	lease  lease  // guarded by contact

	secrets *secrets // nil if it has none

	requests atomic.Pointer[requests] // nil unless it serves HTTP requests, and before it runs
	untried  atomic.Pointer[requests] // those of a script while they are checked
	schedule atomic.Pointer[schedule] // nil unless it has one, and before it runs
	worker   atomic.Pointer[worker]   // nil unless it is one, and before it runs

	volumeBytes atomic.Pointer[uint64] // what its volume has; nil until it has opened one

	rec latest // read at any time, replaced only under mu

	mu      sync.Mutex // held from reading rec to publishing its successor, so that no change is lost
	noted   uint64     // the fuel that it had used when the journal last recorded that
	moved   bool       // its record is removed when it ends, because it runs elsewhere
	givenUp bool       // it ends because the journal can't store it
	vouched bool       // a leader relies on it, so it can't be given up
}

func newInstance(life context.Context, rec *pb.Instance, o *order, out *output) *instance {
	i := &instance{
		id:         rec.GetInstanceId(),
		generation: rec.GetGeneration(),
		order:      o,
		starting:   context.Background(),
		labels:     guestOf(rec).Labels(),
		out:        out,
		classes:    fact.BoundClasses(rec.GetSpec()),
		secrets:    newSecrets(rec.GetSpec()),
		left:       make(chan struct{}),
		done:       make(chan struct{}),
	}
	i.rec.Store(rec)
	i.spent.ended = rec.GetUsage()
	i.ctx, i.stop = context.WithCancelCause(life)
	return i
}

// followLocked makes rec the instance's newest record. It fills in the current usage and takes the
// grants and their proof from the previous record: they may have changed after rec was derived.
func (i *instance) followLocked(rec *pb.Instance) {
	before := i.rec.Load()
	rec.Grants, rec.Proof, rec.Usage, rec.Revision = before.GetGrants(), before.GetProof(), i.usage(), before.GetRevision()+1
	if i.secrets != nil {
		rec.SecretState = i.secrets.state.Load()
	}
	i.rec.Store(rec)
}

// isStarting reports whether the instance has not started yet. Only the supervisor may call it.
func (i *instance) isStarting() bool { return !wake.Closed(i.left) }

// closeAll wakes up everyone who waits for the instance.
func (i *instance) closeAll() {
	if i.isStarting() {
		i.leaveStarting()
	}
	i.out.close()
	if i.out.attached != nil {
		i.out.attached.finish(i.execEnd())
	}
	close(i.done)
}

// leaveStarting wakes up those who wait for the instance to start.
func (i *instance) leaveStarting() {
	if i.failure != nil {
		tracing.Fail(i.starting, string(i.failure.Code), i.failure.Message)
	}
	trace.SpanFromContext(i.starting).End()
	i.starting = context.Background()
	close(i.left)
}
