package ledger

import (
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Position is a point in an agent's sequence of changes. Seq counts the changes since the agent
// started with BootID.
type Position struct {
	BootID string
	Seq    uint64
}

// includes reports whether the records known at p include a change at other.
func (p Position) includes(other Position) bool {
	return p.BootID != other.BootID || p.Seq >= other.Seq
}

// node is what is known of a node's records.
type node struct {
	at      Position // up to which change they are known
	before  Position // the same for the previous boot, if its journal was known
	journal uint64   // the last version of the agent's journal
	// Set while the records are from a journal that no leader has accepted yet.
	recovered *pb.JournalState
	rejected  bool // the leader seems to have found that journal outdated
	// The node's epoch in the metadata. The node has lost the live instances that it accepted in a
	// lower one.
	epoch  uint64
	lostAt Position  // up to which change its records were known when it was last declared lost
	lost   time.Time // when that was
	// The loss is so long ago that the ends of the node's instances may have been forgotten.
	lostLongAgo bool
	// By instance id: answers to orders that the node's reports don't include yet. They are newer than
	// a report that was already on its way.
	ahead map[string]answer
}

// answer is a record with which an agent answered an order, and the position that includes it.
type answer struct {
	at       Position
	instance *pb.Instance
}

func (g *Ledger) node(id string) *node {
	n := g.nodes[id]
	if n == nil {
		n = &node{ahead: map[string]answer{}}
		g.nodes[id] = n
	}
	return n
}

// NodeListed replaces all records of a node by the agent's full list at a position. It does nothing
// if newer changes of the same boot are known already.
func (g *Ledger) NodeListed(nodeID string, at Position, all []*pb.Instance) {
	g.mu.Lock()
	defer g.mu.Unlock()
	n := g.node(nodeID)
	if n.at.BootID == at.BootID && n.at.Seq > at.Seq {
		return
	}
	if n.at.BootID != at.BootID && n.journal > 0 {
		n.before = n.at
	}
	var gone []*pb.Instance
	for _, e := range g.on(nodeID) {
		if i := e.takeOff(nodeID); i != nil {
			gone = append(gone, i) // the list probably has it, too
		}
		g.file(e)
	}
	for _, i := range all {
		g.heard(i)
	}
	g.nodeReached(nodeID, at)
	for _, i := range gone {
		e := g.entry(i.GetInstanceId())
		g.succeed(e, i)
		g.file(e)
	}
}

// NodeChanged applies the changes that bring a node's records from one position to another. It
// reports false, and does nothing, if earlier changes are missing.
func (g *Ledger) NodeChanged(nodeID string, after uint64, at Position, changed []*pb.Instance, removed []string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	known := g.node(nodeID).at
	if known.BootID != at.BootID || after > known.Seq {
		return false
	}
	if at.Seq <= known.Seq { // received twice
		return true
	}
	for _, i := range changed {
		g.heard(i)
	}
	for _, id := range removed {
		e := g.entry(id)
		g.succeed(e, e.takeOff(nodeID))
		g.file(e)
	}
	g.nodeReached(nodeID, at)
	return true
}

// nodeReached updates a node's position. Answers that the reports include now are dropped. The
// others are newer, and apply again.
func (g *Ledger) nodeReached(nodeID string, at Position) {
	n := g.node(nodeID)
	n.at = at
	for id, a := range n.ahead {
		if at.includes(a.at) {
			delete(n.ahead, id)
		} else {
			g.heard(a.instance)
		}
	}
}

// NodeAnswered takes in the record with which an agent answered an order. The agent's reports
// include it at the given position. NodeAnswered reports false if the answer doesn't count, because
// the node was declared lost since it accepted the instance.
func (g *Ledger) NodeAnswered(at Position, i *pb.Instance) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	n := g.node(i.GetNodeId())
	counts := n.epoch <= i.GetNodeEpoch()
	if !counts && !fact.Live(i.GetStatus()) {
		return false // the node has stopped it because of its loss
	}
	g.heard(i)
	if n.at.BootID != at.BootID || n.at.Seq < at.Seq {
		n.ahead[i.GetInstanceId()] = answer{at, i}
	}
	return counts
}

// Heard takes in records whose position is unknown.
func (g *Ledger) Heard(instances ...*pb.Instance) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, i := range instances {
		g.heard(i)
	}
}

func (g *Ledger) heard(i *pb.Instance) {
	if !isReal(i) { // only agents make the records of nodes
		return
	}
	// Another node's record is witnessed, since this node has it now. That is safe without a copy:
	// either the record has just been received and has no other readers, or it is already marked.
	if i.GetNodeId() != g.self && i.GetDurability() != pb.Durability_DURABILITY_WITNESSED {
		i.Durability = pb.Durability_DURABILITY_WITNESSED
	}
	id, taken := i.GetInstanceId(), g.taken(i)
	if last := g.index.Get(id); !taken && g.entries[id] == nil && (last == nil || last.GetNodeId() == i.GetNodeId()) {
		g.index.Put(i) // a new leader takes in 100,000 such records in less than a second
		return
	}
	e := g.entry(id)
	switch {
	case !taken:
		hidden := e.hidden
		if e.merge(i); e.record == hidden && g.taken(hidden) { // it counts again, but its node was lost
			g.lose(e, hidden)
		}
	case g.node(i.GetNodeId()).rejected:
	case e.record != nil || !g.node(i.GetNodeId()).lostLongAgo:
		g.lose(e, i)
	}
	g.file(e)
}

// takeOff drops what a node had of an instance, and returns the record if that was the node's.
func (e *entry) takeOff(nodeID string) (gone *pb.Instance) {
	e.dropDuplicate(nodeID)
	if e.hidden != nil && e.hidden.GetNodeId() == nodeID {
		e.hidden = nil
	}
	if e.record != nil && e.record.GetNodeId() == nodeID {
		gone, e.record = e.record, nil
	}
	return gone
}

// succeed chooses the record that counts after a node has dropped its own. If the instance had
// ended, duplicates don't count: they are still to be stopped.
func (g *Ledger) succeed(e *entry, gone *pb.Instance) {
	if gone == nil || e.record != nil || g.comeBack(e) || !fact.Live(gone.GetStatus()) {
		return
	}
	copies := e.duplicates
	e.duplicates = nil
	for _, i := range copies {
		switch {
		case !isReal(i):
			e.addDuplicate(i)
		case g.taken(i):
			g.lose(e, i)
		default:
			e.merge(i)
		}
	}
}

// comeBack makes the record count again that counted before a start. It reports false if there is
// none.
func (g *Ledger) comeBack(e *entry) bool {
	switch i := e.hidden; {
	case e.orphan != nil:
		e.record, e.orphan, e.news = e.orphan, nil, true
	case i == nil:
		return false
	case g.taken(i):
		e.hidden = nil
		g.lose(e, i)
	default:
		e.record, e.hidden = i, nil
	}
	return true
}

// promoteDuplicates treats duplicates that win over the record as their nodes' next reports would.
// That happens when an earlier record has come back. If the leader stopped such a duplicate, a late
// report could make it count, and the instance would vanish with it.
func (g *Ledger) promoteDuplicates(e *entry) {
	for _, i := range slices.Clone(e.duplicates) {
		if fact.Live(e.record.GetStatus()) && isReal(i) && !g.taken(i) && fact.Merge(e.record, i) == i {
			e.merge(i)
		}
	}
}

// JournalHeard records the version of a node's journal. It reports whether the node has returned
// with an older journal than before, so that its list must not replace the known records.
func (g *Ledger) JournalHeard(nodeID string, journal *pb.JournalState) (outdated bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	n := g.node(nodeID)
	if journal.GetRecovered() {
		if outdated = journal.GetVersion() < n.journal; !outdated {
			n.recovered = journal
		}
		return outdated
	}
	n.journal, n.recovered, n.rejected = journal.GetVersion(), nil, false
	return false
}

// JournalAccepted records that no voter knows a later journal than the one with which a node has
// returned. Its next full list counts, also if this node took it for the reason of the node's loss.
func (g *Ledger) JournalAccepted(nodeID string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if n := g.node(nodeID); n.rejected {
		n.rejected, n.at = false, Position{}
	}
}

// Recovered returns the journal that a node's records are from, or nil if a leader has accepted it.
func (g *Ledger) Recovered(nodeID string) *pb.JournalState {
	g.mu.RLock()
	defer g.mu.RUnlock()
	if n := g.nodes[nodeID]; n != nil {
		return n.recovered
	}
	return nil
}
