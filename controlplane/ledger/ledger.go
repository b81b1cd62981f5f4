package ledger

import (
	"sync"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

// Ledger has one entry per instance. It is safe for concurrent use.
type Ledger struct {
	self string // this node's id

	mu sync.RWMutex // guards all below

	index   *fact.Index       // the records that count
	entries map[string]*entry // by instance id, unless a node's record is all that is known
	nodes   map[string]*node  // by node id
	term    *Term             // nil while this node does not lead
	more    chan struct{}     // closed and replaced when more instances wait or are duplicates
	routed  chan struct{}     // has a token when instances that serve HTTP requests or replace others have changed
}

// New returns an empty ledger of the node with this id.
func New(self string) *Ledger {
	g := &Ledger{
		self:    self,
		entries: map[string]*entry{},
		nodes:   map[string]*node{},
		index:   fact.NewIndex(),
		more:    make(chan struct{}),
		routed:  make(chan struct{}, 1),
	}
	g.index.OnRouted = func() { wake.Up(g.routed) }
	return g
}

// RoutesChanged returns a channel that gets a token when instances that serve HTTP requests or
// replace others have changed.
func (g *Ledger) RoutesChanged() <-chan struct{} { return g.routed }

// entry returns the entry of an instance. The caller must file it after changing it.
func (g *Ledger) entry(id string) *entry {
	if e := g.entries[id]; e != nil {
		return e
	}
	i := g.index.Get(id)
	return &entry{id: id, record: i, filed: i}
}

// file stores an entry after a change.
func (g *Ledger) file(e *entry) {
	g.promoteDuplicates(e)
	if now := e.counts(); now != e.filed {
		if e.filed != nil {
			g.index.Remove(e.id, e.filed.GetNodeId())
		}
		if now != nil {
			g.index.Put(now)
		}
		e.filed = now
	}
	if e.plans != nil && *e.plans == (plans{}) {
		e.plans = nil
	}
	if e.isPlain() {
		delete(g.entries, e.id) // the index is enough
	} else {
		g.entries[e.id] = e
	}
	if e.news {
		e.news = false
		close(g.more)
		g.more = make(chan struct{})
	}
}

// on returns the entries with a record, reservation or duplicate on a node.
func (g *Ledger) on(nodeID string) []*entry {
	var found []*entry
	for _, i := range g.index.OnNode(nodeID) {
		if id := i.GetInstanceId(); g.entries[id] == nil {
			found = append(found, g.entry(id))
		}
	}
	for _, e := range g.entries {
		if e.isOn(nodeID) {
			found = append(found, e)
		}
	}
	return found
}
