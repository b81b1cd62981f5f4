package agent

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Instances that must never run twice (on_partition stop) run only while the node has contact with
// the leader. The node renews contact regularly, and each grant of the leader is valid for a
// limited time after the request. docs/internals/decisions/006-on-partition.md explains why no
// other copy can run during that time.

var (
	// errNoContact ends a run when the node has lost contact with the leader.
	errNoContact = errors.New("the node lost contact with the leader, and this instance must not run twice (on_partition stop)")
	// errHeld ends the run of an instance that is about to start on another node.
	errHeld = errors.New("it was paused for a move, a new version or a command with its volume, because it must not run twice")
)

// contact tracks how long the leader's last grant is valid, and which instances depend on it.
type contact struct {
	wake chan struct{} // receives a value when an instance begins to need contact

	mu sync.Mutex // guards the fields below and the lease of each instance

	until   time.Time // end of the grant, by this node's monotonic clock
	lapses  uint64    // how often contact was lost
	expiry  *time.Timer
	runs    map[*instance]*run    // runs that need contact
	waiting map[string]*clearance // by instance ID; instances that wait for clearance
}

// run is a run of a guest that needs contact.
type run struct {
	end  context.CancelCauseFunc
	done chan struct{} // closed when the run has ended
	// lapsed says that contact was lost, so a new grant alone doesn't let the run go on.
	lapsed bool

	suspend chan struct{} // receives a value when contact is lost; nil if that ends the run

	// Only a process has these fields.
	kill context.CancelCauseFunc // it takes its time after end
	gate *capability.Gate        // closes when the grant ends
}

// lapse suspends or ends a run that has no contact.
func (r *run) lapse() {
	r.lapsed = true
	if r.suspend != nil {
		wake.Up(r.suspend)
		return
	}
	r.end(errNoContact)
	if r.kill != nil {
		r.kill(errNoContact)
	}
}

// clearance is the permission that an instance waits for before it may run.
type clearance struct {
	generation uint64
	since      time.Time     // only clearances requested after this time count
	given      chan struct{} // closed when the leader clears the instance
	lapses     uint64        // value of contact.lapses when it was cleared
}

// lease is what contact remembers of an instance between its runs.
type lease struct {
	held   bool   // the instance waits for the leader's clearance before it runs again
	lapses uint64 // how often contact had run out when the leader last cleared the instance
}

func newContact() *contact {
	c := &contact{wake: make(chan struct{}, 1), runs: map[*instance]*run{}, waiting: map[string]*clearance{}}
	c.expiry = time.AfterFunc(math.MaxInt64, c.expire) // until the first grant
	return c
}

// ordered records that the leader has just ordered the instance, which clears it to run.
func (c *contact) ordered(i *instance) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i.lease.lapses = c.lapses
}

// mayRunLocked reports whether the instance may run without a new clearance: the node has contact,
// and has had it without a gap since the leader last cleared the instance.
func (c *contact) mayRunLocked(i *instance) bool {
	c.lapseLocked()
	return !i.lease.held && i.lease.lapses == c.lapses && time.Now().Before(c.until)
}

// await waits until the instance may run. It reports false if the instance must end instead. An
// instance that may run twice never waits.
func (c *contact) await(i *instance) bool { return c.awaitWithin(i.ctx, i) }

// awaitWithin is like await, but gives up when ctx ends.
func (c *contact) awaitWithin(ctx context.Context, i *instance) bool {
	if !fact.StopsOnPartition(i.rec.Load().GetSpec()) {
		return true
	}
	c.mu.Lock()
	if c.mayRunLocked(i) {
		c.mu.Unlock()
		return true
	}
	w := &clearance{generation: i.generation, since: time.Now(), given: make(chan struct{})}
	c.waiting[i.id] = w
	c.mu.Unlock()
	c.wanted()
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.waiting[i.id] == w {
			delete(c.waiting, i.id)
		}
	}()
	select {
	case <-w.given:
		c.mu.Lock()
		i.lease = lease{lapses: w.lapses}
		c.mu.Unlock()
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

// awaitFresh is like await, but always asks the leader. Nothing renews contact between the runs of
// a schedule, so the last grant may be about to expire.
func (c *contact) awaitFresh(i *instance) bool {
	c.mu.Lock()
	i.lease.held = true
	c.mu.Unlock()
	return c.await(i)
}

// during returns the context of a run. It ends when the instance must end or, if the instance must
// never run twice, when the node loses contact. The caller must call the returned function after
// the run.
//
// A command with the volume of a process needs contact only for [contact.take]. Nothing would
// repeat it, so it outlasts a slow election. If its node is lost, the process's [volume.Writer]
// ends its writes.
func (c *contact) during(i *instance) (context.Context, func()) {
	if spec := i.rec.Load().GetSpec(); !fact.StopsOnPartition(spec) || fact.PausesProcess(spec) {
		return i.ctx, func() {}
	}
	return c.register(i.ctx, i)
}

// take calls open, which takes the volume. A command that was given up must not take it back from
// its process. So if contact lapses meanwhile, take calls undo for an open that has succeeded, and
// waits for a new clearance. Other instances have their whole run under the lease.
func (c *contact) take(ctx context.Context, i *instance, open func(context.Context) error, undo func()) error {
	if spec := i.rec.Load().GetSpec(); !fact.StopsOnPartition(spec) || !fact.PausesProcess(spec) {
		return open(ctx)
	}
	for ctx.Err() == nil && c.await(i) {
		leased, over := c.register(ctx, i)
		err := context.Cause(leased)
		if err == nil {
			err = open(leased)
		}
		c.expire() // the timer may be late
		lasted := leased.Err() == nil
		if over(); lasted {
			return err
		}
		if err == nil {
			undo()
		}
	}
	return causeOr(ctx, context.Cause(i.ctx))
}

// register begins a run that needs contact. The returned function ends it.
func (c *contact) register(ctx context.Context, i *instance) (context.Context, func()) {
	ctx, end := context.WithCancelCause(ctx)
	r := &run{end: end, done: make(chan struct{})}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.runs[i] = r
	c.wanted() // the renewer may have looked between the clearance and this run
	switch {
	case i.lease.held: // held after await returned
		end(errHeld)
	case !c.mayRunLocked(i):
		end(errNoContact)
	}
	return ctx, func() {
		end(nil)
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.runs, i)
		close(r.done)
	}
}

// lasts returns a context for the current run of a process that ends only if the node loses
// contact, and a gate that is open while it has contact.
func (c *contact) lasts(i *instance) (context.Context, context.CancelCauseFunc, *capability.Gate) {
	ctx, kill := context.WithCancelCause(context.WithoutCancel(i.ctx))
	gate := capability.NewGate(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	if r := c.runs[i]; r != nil {
		r.kill, r.gate = kill, gate
		if c.mayRunLocked(i) {
			gate.OpenUntil(c.until)
		} else {
			gate.OpenUntil(time.Time{})
			r.lapse()
		}
	}
	return ctx, kill, gate
}

// suspendOnLapse lets the current run outlast a loss of contact, a process behind its closed gate.
// The channel then receives a value. stop ends that, and kills a run that has not resumed.
func (c *contact) suspendOnLapse(i *instance) (lapsed <-chan struct{}, stop func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.runs[i]
	r.suspend = make(chan struct{}, 1)
	return r.suspend, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		r.suspend = nil
		if r.lapsed {
			r.lapse()
		}
	}
}

// resume puts a run under the lease again, and opens the gate of a process. It reports false if ctx
// has ended, or if the run needs a new clearance.
func (c *contact) resume(ctx context.Context, i *instance) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.mayRunLocked(i) || ctx.Err() != nil {
		return false
	}
	r := c.runs[i]
	r.lapsed = false
	if r.gate != nil {
		r.gate.OpenUntil(c.until)
	}
	return true
}

// hold ends the current run of an instance and waits until it has ended. The next run needs the
// leader's clearance.
func (c *contact) hold(ctx context.Context, i *instance) error {
	c.mu.Lock()
	i.lease.held = true
	r := c.runs[i]
	if r != nil {
		r.end(errHeld)
	}
	if w := c.waiting[i.id]; w != nil {
		w.since = time.Now() // ignore a clearance that is already on its way
	}
	c.mu.Unlock()
	if r == nil {
		return nil
	}
	select {
	case <-r.done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// granted applies the leader's answer to a request that was sent at the given time. cleared lists
// the instances that may run again.
func (c *contact) granted(sent time.Time, validFor time.Duration, cleared []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lapseLocked() // the timer may be late, for example if the process was frozen
	if until := sent.Add(validFor); until.After(c.until) {
		c.until = until
	}
	left := time.Until(c.until)
	if left <= 0 { // the grant expired before it arrived
		return
	}
	c.expiry.Reset(left)
	for _, r := range c.runs {
		if r.gate != nil && !r.lapsed {
			r.gate.OpenUntil(c.until)
		}
	}
	for _, id := range cleared {
		if w := c.waiting[id]; w != nil && !w.since.After(sent) {
			w.lapses = c.lapses
			close(w.given)
			delete(c.waiting, id)
		}
	}
}

// waited reports whether an instance already waited for clearance when a request was sent.
// Otherwise, the answer is about an earlier generation, and the instance may have moved back since.
func (c *contact) waited(id string, sent time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.waiting[id]
	return w != nil && !w.since.After(sent)
}

// expire is called by the timer when the grant should have expired.
func (c *contact) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if left := time.Until(c.until); left > 0 {
		c.expiry.Reset(left)
		return
	}
	c.lapseLocked()
}

// lapseLocked suspends or ends all runs that need contact if the grant has expired.
func (c *contact) lapseLocked() {
	if c.until.IsZero() || time.Now().Before(c.until) {
		return
	}
	c.until = time.Time{}
	c.lapses++
	for _, r := range c.runs {
		if !r.lapsed {
			r.lapse()
		}
	}
}

// wants reports whether any instance here needs contact. waiting has the generation of each
// instance that waits for clearance.
func (c *contact) wants() (waiting map[string]uint64, some bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	waiting = make(map[string]uint64, len(c.waiting))
	for id, w := range c.waiting {
		waiting[id] = w.generation
	}
	return waiting, len(c.runs)+len(waiting) > 0
}

// wanted wakes up the caller that renews contact.
func (c *contact) wanted() { wake.Up(c.wake) }

// ContactWanted returns a channel that receives a value when an instance begins to need contact
// with the leader.
func (a *Agent) ContactWanted() <-chan struct{} { return a.contact.wake }

// ContactRequest returns the request to send to the leader, or nil if no instance needs contact.
func (a *Agent) ContactRequest() *pb.RenewContactRequest {
	waiting, wants := a.contact.wants()
	if !wants {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return &pb.RenewContactRequest{NodeId: a.cfg.NodeID, NodeEpoch: a.epoch, Waiting: waiting}
}

// Contact applies the leader's answer to a request that was sent at the given time. It returns an
// error if the answer grants no contact.
func (a *Agent) Contact(sent time.Time, resp *pb.RenewContactResponse) error {
	err := a.obey(a.life, resp.GetFence(), func() error {
		for _, id := range resp.GetSuperseded() {
			if i := a.live[id]; i != nil && a.contact.waited(id, sent) {
				a.stopLocked(id, true, errStopped)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if resp.GetValidFor().AsDuration() <= 0 {
		return fmt.Errorf("leader %s does not grant contact yet", resp.GetFence().GetLeaderId())
	}
	a.contact.granted(sent, resp.GetValidFor().AsDuration(), resp.GetCleared())
	return nil
}
