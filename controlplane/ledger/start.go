package ledger

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Start asks for instances with the same spec.
type Start struct {
	IDs    []string
	Spec   *pb.InstanceSpec
	Choose Choose
	// The records from which the spec is derived; none if it comes from a user.
	Sources []*pb.Instance
	// Whether a node can be called, and whether it has left gracefully, so that it runs nothing.
	Reachable, Left func(nodeID string) bool
	// MayRun returns the failure of an instance that must not run twice, and that may run on a node
	// that can't be reached.
	MayRun func(reserved *pb.Instance) *pb.StartFailure
}

// Start returns a call for each id. For ids that it doesn't know, it chooses nodes and reserves
// capacity there, for all or none. The caller must carry out the calls in mine.
func (t *Term) Start(s Start, now time.Time) (calls map[string]*Call, mine []*Call, err error) {
	g := t.ledger
	g.mu.Lock()
	defer g.mu.Unlock()
	calls = make(map[string]*Call, len(s.IDs))
	if t.over() {
		return nil, nil, ErrOver
	}
	var fresh, again []string
	for _, id := range s.IDs {
		e := g.entry(id)
		switch reserved := e.reserved(); {
		case e.call() != nil:
			calls[id] = e.call()
		case e.record.GetStartError() != "":
			calls[id] = Finished(nil,
				&pb.StartFailure{InstanceId: id, ErrorCode: e.record.GetStartError(), Message: e.record.GetLastError()})
		case e.record != nil: // if it has no node, it starts as soon as there is capacity
			calls[id] = Finished(e.record, nil)
		case reserved == nil:
			fresh = append(fresh, id)
		case s.Reachable(reserved.GetNodeId()):
			// The outcome of an earlier order is unknown. Repeating it on the same node is safe.
			again = append(again, id)
		case (fact.StopsOnPartition(reserved.GetSpec()) || reserved.GetSpec().GetReleaseStep()) && !s.Left(reserved.GetNodeId()):
			calls[id] = Finished(nil, s.MayRun(reserved))
		default:
			e.plans.reserved, e.plans.unanswered = nil, time.Time{} // before others look at it
			g.file(e)
			fresh = append(fresh, id)
		}
	}
	var nodes []Node
	if len(fresh) > 0 {
		if nodes, err = s.Choose(Now{ledger: g}, len(fresh)); err != nil {
			return nil, nil, err
		}
	}
	for _, id := range again {
		e := g.entry(id)
		c := e.reserve(e.reserved())
		c.Repeated = true
		calls[id], mine = c, append(mine, c)
		g.file(e)
	}
	for n, id := range fresh {
		e := g.entry(id)
		i := t.signed(reservation(id, s.Spec, nodes[n], 1, nil), s.Sources...)
		i.CreatedAt = timestamppb.New(now)
		if fact.TakesOver(s.Spec) || fact.PausesProcess(s.Spec) {
			t.compiling[heldOf(i)] = true
		}
		c := e.reserve(i)
		calls[id], mine = c, append(mine, c)
		g.file(e)
	}
	return calls, mine, nil
}

// TryNext reserves another node for a start that one has refused. The new generation is later,
// since that node may still be stopping what it has started.
func (t *Term) TryNext(c *Call, generation uint64, choose Choose) (*pb.Instance, error) {
	g := t.ledger
	g.mu.Lock()
	defer g.mu.Unlock()
	if t.over() {
		return nil, ErrOver
	}
	nodes, err := choose(Now{ledger: g}, 1)
	if err != nil {
		return nil, err
	}
	e := g.entry(c.id)
	next := t.signed(reservation(c.id, c.reserved.GetSpec(), nodes[0], generation, c.reserved), c.reserved)
	c.reserved, e.plan().reserved = next, next
	g.file(e)
	return next, nil
}

// Started ends a call whose node has started the instance. The record is known from NodeAnswered.
func (t *Term) Started(c *Call, i *pb.Instance, term uint64) {
	t.ledger.mu.Lock()
	defer t.ledger.mu.Unlock()
	c.Instance, c.Term = i, term
	defer close(c.done)
	if e := t.end(c); e != nil {
		e.cancel(c)
		t.ledger.file(e)
	}
}

// Refused ends a call whose node has confirmed that it does not run the instance, and refuses to
// start generations up to the given one. So the instance stays where it was. Without a node, it
// waits for another one.
func (t *Term) Refused(c *Call, failure *pb.StartFailure) {
	t.ledger.mu.Lock()
	defer t.ledger.mu.Unlock()
	c.Failure = failure
	defer close(c.done)
	if e := t.end(c); e != nil {
		t.ledger.undo(e, c)
		e.wait("node "+c.reserved.GetNodeName()+": "+failure.GetMessage(), failure.GetRefusedGeneration()+1)
		t.ledger.file(e)
	}
}

// Failed ends a call that the node has not carried out. It may still be stopping what it has
// started.
func (t *Term) Failed(c *Call, failure *pb.StartFailure) {
	t.ledger.mu.Lock()
	defer t.ledger.mu.Unlock()
	c.Failure = failure
	defer close(c.done)
	if e := t.end(c); e != nil {
		e.cancel(c)
		e.mayStart(c)
		e.wait(failure.GetMessage(), 0)
		t.ledger.file(e)
	}
}

// Unanswered ends a call whose outcome is unknown: the node may run the instance, or start it
// later. The reservation stays, so that a retry goes to the same node. Who waits for a node is
// retried by the leader. A first start is given up if nobody retries it. A move is undone at once,
// unless the instance must not run twice.
func (t *Term) Unanswered(c *Call, failure *pb.StartFailure, now time.Time) {
	t.ledger.mu.Lock()
	defer t.ledger.mu.Unlock()
	c.Failure = failure
	defer close(c.done)
	e := t.end(c)
	if e == nil {
		return
	}
	once := fact.StopsOnPartition(c.reserved.GetSpec())
	switch reserved := e.reserved() == c.reserved; {
	case !reserved:
		e.mayStart(c)
		if on := e.counts(); once && on != nil && on.GetNodeId() != c.reserved.GetNodeId() {
			e.addDuplicate(c.reserved) // another node has reported the instance, but this one may run it, too
		}
	case e.state() == Relocating:
	case e.state() == Moving && !once:
		e.cancel(c)
		e.mayStart(c)
	default:
		t.noteUnanswered(e, now)
	}
	t.ledger.file(e)
}

// mayStart records that a node may still start a generation of an instance that stays on another
// one. A stop has to use a later generation.
func (e *entry) mayStart(c *Call) {
	if c.From.GetNodeId() != "" {
		p := e.plan()
		p.ordered = max(p.ordered, c.reserved.GetGeneration())
	}
}

func (t *Term) noteUnanswered(e *entry, now time.Time) {
	e.plan().unanswered = now
	wake.Up(t.unanswered)
}

// MoreUnanswered returns a channel that gets a token when there is another start without an answer.
func (t *Term) MoreUnanswered() <-chan struct{} { return t.unanswered }

// UnansweredSince returns the instances whose start went unanswered at the given time or before,
// and when the oldest of all did. The oldest time is zero if there are none.
func (t *Term) UnansweredSince(since time.Time) (ids []string, oldest time.Time) {
	t.ledger.mu.RLock()
	defer t.ledger.mu.RUnlock()
	if t.over() {
		return nil, time.Time{}
	}
	for id, e := range t.ledger.entries {
		if e.plans == nil || e.plans.unanswered.IsZero() {
			continue
		}
		at := e.plans.unanswered
		if !at.After(since) {
			ids = append(ids, id)
		}
		if oldest.IsZero() || at.Before(oldest) {
			oldest = at
		}
	}
	return ids, oldest
}

// GiveUp begins to give up a start that went unanswered. Retries wait for the returned call. It is
// nil if there is nothing left to give up.
func (t *Term) GiveUp(id string) *Call {
	t.ledger.mu.Lock()
	defer t.ledger.mu.Unlock()
	e := t.ledger.entries[id]
	if t.over() || e == nil || e.plans == nil {
		return nil
	}
	var c *Call
	if e.plans.unanswered = (time.Time{}); e.call() == nil && e.reserved() != nil {
		c = e.reserve(e.reserved())
	}
	t.ledger.file(e)
	return c
}

// GivenUp ends a call after its node has confirmed that it won't start the instance.
func (t *Term) GivenUp(c *Call, failure *pb.StartFailure) {
	t.ledger.mu.Lock()
	defer t.ledger.mu.Unlock()
	c.Failure = failure
	defer close(c.done)
	if e := t.end(c); e != nil {
		t.ledger.undo(e, c)
		t.ledger.file(e)
	}
}

// undo forgets a start that the node has given up, also if the node has reported its beginning.
func (g *Ledger) undo(e *entry, c *Call) {
	e.cancel(c)
	if on := c.reserved.GetNodeId(); e.record.GetNodeId() == on && starting(e.record) &&
		e.record.GetGeneration() <= c.reserved.GetGeneration() {
		g.succeed(e, e.takeOff(on))
	}
}
