package ledger

import (
	"errors"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Term is one leadership of this node. It makes plans, which end with it: another leader may have
// dealt with the same instances since. After its end, its methods change nothing.
type Term struct {
	// Sign gives reservations their proofs. Set it before the first plan; nil for no proofs.
	Sign Sign
	// CheckMove returns an error if an instance must not get another node. Set it with Sign.
	CheckMove func(*pb.Instance) error

	ledger *Ledger
	// Has a token when there is another start without an answer.
	unanswered chan struct{}

	// Guarded by the ledger's lock:
	held    map[held]struct{}  // copies that may only run with permission
	cleared map[held]time.Time // when they got it
	// New processes of this term that have not asked for permission yet. No leader has cleared them.
	compiling map[held]bool
	pruned    time.Time // when ended copies last left these maps
}

// Sign returns the proof for a reservation whose spec comes from some records, or nil. Like
// [Choose], it runs while the ledger is locked.
type Sign func(reserved *pb.Instance, sources []*pb.Instance) *pb.Proof

// signed adds the proof to a new reservation.
func (t *Term) signed(reserved *pb.Instance, sources ...*pb.Instance) *pb.Instance {
	if t.Sign != nil {
		reserved.Proof = t.Sign(reserved, sources)
	}
	return reserved
}

// Lead begins a leadership, and ends the one before.
func (g *Ledger) Lead() *Term {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.dropPlans()
	g.term = &Term{
		ledger: g, unanswered: make(chan struct{}, 1),
		held: map[held]struct{}{}, cleared: map[held]time.Time{}, compiling: map[held]bool{},
	}
	return g.term
}

// End ends the leadership.
func (t *Term) End() {
	t.ledger.mu.Lock()
	defer t.ledger.mu.Unlock()
	if !t.over() {
		t.ledger.dropPlans()
		t.ledger.term = nil
	}
}

// ErrOver is the error of starts and moves after the end of the leadership.
var ErrOver = errors.New("this node no longer leads")

func (t *Term) over() bool { return t.ledger.term != t }

func (g *Ledger) dropPlans() {
	for _, e := range g.entries {
		if e.plans != nil {
			e.plans = nil
			g.file(e)
		}
	}
}

// Node is a node that was chosen for an instance.
type Node struct {
	ID    string
	Name  string
	Epoch uint64
}

// Choose chooses nodes for a number of new instances, all or none. It runs while the ledger is
// locked, so that no other start uses the same capacity. So it must be fast, and use the ledger
// only through its argument.
type Choose func(now Now, count int) ([]Node, error)

// Now gives access to the locked ledger.
type Now struct {
	ledger *Ledger
	// The ids of nodes that must not be chosen, because they may run the instance already. A failed
	// start would end that copy.
	Except []string
}

// Usage returns the resources that the live instances of a node reserve.
func (n Now) Usage(nodeID string) fact.Usage { return n.ledger.index.Usage(nodeID) }

// Memory returns the memory of a node's live instances, or nil if it has none.
func (n Now) Memory(nodeID string) *fact.MemorySum { return n.ledger.index.Memory(nodeID) }

// Get returns the record with which an instance counts on a node, or nil.
func (n Now) Get(id string) *pb.Instance { return n.ledger.index.Get(id) }

// Spread returns the number of live instances with a name on each node that has any.
func (n Now) Spread(name string) map[string]int { return n.ledger.index.Spread(name) }

// Named returns the instances with a name, as users see them.
func (n Now) Named(name string) []*pb.Instance { return n.ledger.asShown(n.ledger.index.Named(name)) }

// Routed returns the live instances that serve HTTP requests or replace others.
func (n Now) Routed() []*pb.Instance { return n.ledger.asShown(n.ledger.index.Routed()) }

// Look calls a function with the locked ledger.
func (g *Ledger) Look(look func(Now)) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	look(Now{ledger: g})
}

// Call is a start in progress, or the known result of an earlier one. Others who want the same
// instance wait for it.
type Call struct {
	done     chan struct{} // closed when there is a result
	id       string
	reserved *pb.Instance // guarded by Ledger.mu; only who carries out the call changes it

	// The record that the instance had before, or nil for a first start.
	From *pb.Instance
	// An earlier order may have reached the node.
	Repeated bool

	// The result is one of these. Read it after Done is closed.
	Instance *pb.Instance
	Failure  *pb.StartFailure
	// The instance existed already.
	Known bool
	// The term of the instance's node when a majority of the voters had the record; 0 if it did not
	// report that.
	Term uint64
}

// Done returns a channel that is closed when there is a result.
func (c *Call) Done() <-chan struct{} { return c.done }

// Reserved returns what was ordered, and from which node. Only who carries out the call may ask.
func (c *Call) Reserved() *pb.Instance { return c.reserved }

// Finished returns a call that has a result: an instance or a failure.
func Finished(i *pb.Instance, failure *pb.StartFailure) *Call {
	c := &Call{done: make(chan struct{}), Instance: i, Failure: failure, Known: failure == nil}
	close(c.done)
	return c
}

// reserve reserves a node for an instance, and begins a call.
func (e *entry) reserve(reserved *pb.Instance) *Call {
	c := &Call{done: make(chan struct{}), id: e.id, reserved: reserved, From: e.record}
	if e.orphan != nil {
		c.From = e.orphan
	}
	p := e.plan()
	p.reserved, p.call, p.unanswered = reserved, c, time.Time{}
	return c
}

// chooseFor chooses the next node of an instance, if it may get one.
func (t *Term) chooseFor(i *pb.Instance, now Now, choose Choose) ([]Node, error) {
	if t.CheckMove != nil {
		if err := t.CheckMove(i); err != nil {
			return nil, err
		}
	}
	return choose(now, 1)
}

// reservation returns the record that counts until the node reports its own. from is the instance's
// record so far, or nil.
func reservation(id string, spec *pb.InstanceSpec, on Node, generation uint64, from *pb.Instance) *pb.Instance {
	i := &pb.Instance{
		InstanceId: id, Spec: spec, NodeId: on.ID, NodeName: on.Name, NodeEpoch: on.Epoch, Generation: generation,
		Status:     pb.InstanceStatus_INSTANCE_STATUS_STARTING,
		Durability: pb.Durability_DURABILITY_LOCAL,
		PlacedAt:   endOfTime,
		Grants:     spec.GetGrants(),
	}
	if from != nil {
		i.CreatedAt, i.Restarts, i.LastError = from.GetCreatedAt(), from.GetRestarts(), from.GetLastError()
		i.Grants, i.Usage, i.ScheduledRuns = from.GetGrants(), from.GetUsage(), from.GetScheduledRuns()
		i.StartedAt = from.GetStartedAt()
	}
	return i
}

// end ends a call with the result that end sets. It returns the entry, or nil if the leadership is
// over. The caller must file the entry.
func (t *Term) end(c *Call) *entry {
	if t.over() {
		return nil
	}
	e := t.ledger.entry(c.id)
	if e.call() == c {
		e.plans.call = nil
	}
	return e
}

// cancel drops the reservation of a call, unless the node has reported the instance or was lost.
func (e *entry) cancel(c *Call) {
	if e.plans != nil && e.plans.reserved == c.reserved {
		e.plans.reserved = nil
	}
}
