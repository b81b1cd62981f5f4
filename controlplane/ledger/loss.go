package ledger

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// When a node is declared lost, its live instances become orphans: their records have the next
// generation and no node. They wait for another node or, with the restart policy never, are lost.
// Every voter whose copy is as new as the leader's makes the same orphans, because the epoch and
// the position are in the Raft log. So a new leader knows them too, and the node can't take the
// instances back when it returns. The first record of another node in that generation replaces an
// orphan.
//
// No agent reports orphans. So voters exchange them, and forget those that are lost after the same
// time as agents forget ended instances.
const (
	// KeepLost is how long lost instances are known. Ended ones are kept as long, and as many
	// (agent/config.go).
	KeepLost = time.Hour
	maxLost  = 1000
	// justLost tells a new loss from an earlier one that a restarted voter reads in its log.
	justLost = 5 * time.Second
	// rowEndsAfter is how long a node must survive an instance to end its row of losses.
	rowEndsAfter = 10 * time.Minute
	// maxRow limits the nodes in that row.
	maxRow = 16
)

// EpochsRaised applies the node epochs of the metadata. A node with a higher epoch than before was
// declared lost. If it is reporting to this node at this moment, this copy counts as up to date.
func (g *Ledger) EpochsRaised(nodes []*pb.Node, reports func(nodeID string) bool, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, n := range nodes {
		id := n.GetNodeId()
		if known := g.nodes[id]; n.GetEpoch() == 0 || known != nil && n.GetEpoch() <= known.epoch {
			continue
		}
		known := g.node(id)
		known.epoch, known.lost, known.lostAt = n.GetEpoch(), now, Position{n.GetLostBootId(), n.GetLostSeq()}
		if n.GetLostAt() != nil {
			known.lost = n.GetLostAt().AsTime()
		}
		known.lostLongAgo = now.Sub(known.lost) > KeepLost
		// A node that is lost while it reports its recovered journal has returned with older data,
		// unless this node knew as much as the leader when it accepted that journal.
		known.rejected = known.recovered != nil && reports(id) && now.Sub(known.lost) < justLost &&
			!known.isCurrent(known.at) && !known.isCurrent(known.before)
		current := known.isCurrent(known.at) || reports(id) && !known.rejected
		for _, e := range g.on(id) {
			g.nodeLost(e, id, current)
			g.file(e)
		}
		if !current {
			known.at = Position{} // so that the node sends a full report
		}
	}
}

// isCurrent reports whether a copy of a lost node's records is as new as the leader's was when it
// declared the node lost. An older copy may list instances that were stopped since.
func (n *node) isCurrent(copied Position) bool {
	return copied.BootID == n.lostAt.BootID && copied.Seq >= n.lostAt.Seq
}

// nodeLost takes an instance from a node that was declared lost. Duplicates there remain, since
// they may run until the node learns of the loss.
func (g *Ledger) nodeLost(e *entry, nodeID string, current bool) {
	if reserved := e.reserved(); reserved != nil && reserved.GetNodeId() == nodeID && g.taken(reserved) {
		// A first start that was never acknowledged leaves nothing behind. An instance that was being
		// moved continues on its present node. One that waits uses a later generation, since the order
		// may have reached the lost node.
		e.plans.reserved, e.plans.unanswered = nil, time.Time{}
		e.wait("its node "+reserved.GetNodeName()+" was lost", reserved.GetGeneration()+1)
	}
	last := e.record
	// Another voter knew of the loss first, or the instance may have been stopped since this copy.
	if (isOrphan(last) || !current) && e.hidden.GetNodeId() == nodeID && g.taken(e.hidden) {
		e.hidden = nil
	}
	switch {
	case last == nil || last.GetNodeId() != nodeID || !g.taken(last):
	case current:
		g.lose(e, last)
	default:
		e.record, e.duplicates = nil, slices.DeleteFunc(e.duplicates, g.taken) // those are even older
		g.succeed(e, last)
	}
}

// taken reports whether an instance no longer belongs to the node in its record, because that node
// was declared lost.
func (g *Ledger) taken(i *pb.Instance) bool {
	n := g.nodes[i.GetNodeId()]
	return n != nil && i.GetNodeId() != "" && fact.Live(i.GetStatus()) && n.epoch > i.GetNodeEpoch()
}

// lose handles a record that a lost node has, or had. The instance becomes an orphan, unless it
// also runs elsewhere.
func (g *Ledger) lose(e *entry, i *pb.Instance) {
	lost := i.GetNodeId()
	e.dropDuplicate(lost)
	if e.hidden != nil && (e.hidden.GetNodeId() == lost || g.taken(e.hidden)) {
		e.hidden = nil
	}
	switch last := e.record; {
	case last == nil || isOrphan(last):
	case last.GetNodeId() != lost && fact.Live(last.GetStatus()):
		return // no one else would stop that copy
	case last.GetNodeId() == lost && g.taken(last) && e.hidden != nil && e.orphan == nil:
		e.record, e.hidden = e.hidden, nil // it was being moved to the lost node
		return
	}
	e.becomeOrphan(orphaned(i, g.node(lost).lost))
}

// becomeOrphan makes an orphan the record that counts, unless a better one is known.
func (e *entry) becomeOrphan(next *pb.Instance) {
	last, reserved := e.record, e.reserved()
	loses := last != nil && fact.Merge(last, next) == last && !retries(next, last)
	if loses || isOrphan(last) && last.GetGeneration() >= next.GetGeneration() {
		return
	}
	e.record, e.orphan = next, nil
	if reserved != nil && reserved.GetGeneration() < next.GetGeneration() {
		e.plans.reserved = nil
	}
	e.news = e.news || fact.Live(next.GetStatus())
}

// orphaned returns the orphan that replaces an instance when its node is declared lost.
func orphaned(i *pb.Instance, now time.Time) *pb.Instance {
	o := &pb.Instance{
		InstanceId:    i.GetInstanceId(),
		Spec:          i.GetSpec(),
		Generation:    i.GetGeneration() + 1,
		Durability:    i.GetDurability(),
		CreatedAt:     i.GetCreatedAt(),
		PlacedAt:      endOfTime,
		StartedAt:     i.GetStartedAt(),
		Restarts:      i.GetRestarts(),
		Grants:        i.GetGrants(),
		Usage:         fact.AtRest(i.GetUsage()),
		ScheduledRuns: i.GetScheduledRuns(),
		Proof:         fact.OrphanedProof(i),
		LostNodeIds:   lostInARow(i, now),
		Status:        pb.InstanceStatus_INSTANCE_STATUS_RESTARTING,
		LastError:     fmt.Sprintf("its node %s was lost", i.GetNodeName()),
	}
	if i.GetSpec().GetRestartPolicy().GetPolicyType() == pb.PolicyType_POLICY_TYPE_NEVER {
		o.Status = pb.InstanceStatus_INSTANCE_STATUS_LOST
		o.NodeName = i.GetNodeName()
		o.FinishedAt = timestamppb.New(now)
		o.LastError += ", and its restart policy is never"
	}
	return o
}

// lostInARow adds an instance's node to those that it has lost in a row.
func lostInARow(i *pb.Instance, lostAt time.Time) []string {
	var row []string
	if lostAt.Sub(i.GetPlacedAt().AsTime()) < rowEndsAfter {
		row = slices.DeleteFunc(slices.Clone(i.GetLostNodeIds()), func(id string) bool { return id == i.GetNodeId() })
	}
	return append(row[max(0, len(row)+1-maxRow):], i.GetNodeId())
}

// endOfTime is the placement time of records that no agent has made. So any agent's record of the
// same generation wins.
var endOfTime = &timestamppb.Timestamp{Seconds: 253402300799}

// wait updates an orphan that waits for a node: why it waits, and the least generation of its next
// start. It does nothing for other instances.
func (e *entry) wait(reason string, generation uint64) {
	at := &e.record
	if e.orphan != nil { // a node was starting it
		at = &e.orphan
	}
	if i := *at; !isOrphan(i) || !fact.Live(i.GetStatus()) || i.GetLastError() == reason && i.GetGeneration() >= generation {
		return
	}
	next := proto.CloneOf(*at)
	next.LastError, next.Generation = reason, max(next.GetGeneration(), generation)
	*at = next
}

// Waiting returns the instances that wait for a node, including those that are being started on
// one. The channel is closed when there are more.
func (g *Ledger) Waiting() ([]*pb.Instance, <-chan struct{}) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	var found []*pb.Instance
	for _, e := range g.entries {
		if s := e.state(); s == Waiting || s == Relocating {
			found = append(found, e.counts())
		}
	}
	return found, g.more
}

// Relocate reserves a node for an instance that waits for one. If an earlier order has an unknown
// outcome, the call repeats it on the same node, until the node answers or is lost itself. There is
// no call if nothing can be done now. An error of choose becomes the reason why the instance waits.
func (t *Term) Relocate(i *pb.Instance, reachable func(nodeID string) bool, choose Choose) (*Call, error) {
	g, id := t.ledger, i.GetInstanceId()
	g.mu.Lock()
	defer g.mu.Unlock()
	if t.over() {
		return nil, ErrOver
	}
	e := g.entry(id)
	if e.call() != nil || e.stopping() || e.counts() != i {
		return nil, nil
	}
	defer g.file(e)
	switch e.state() {
	case Relocating:
		if !reachable(i.GetNodeId()) {
			return nil, nil
		}
		c := e.reserve(i)
		c.Repeated = true
		return c, nil
	case Waiting:
		nodes, err := t.chooseFor(i, Now{ledger: g}, choose)
		if err != nil {
			e.wait("waiting: "+err.Error(), 0)
			return nil, err
		}
		return e.reserve(t.signed(reservation(id, i.GetSpec(), nodes[0], i.GetGeneration(), i), i)), nil
	case Unknown, Reserved, Reported, Moving, Lost:
	}
	return nil, nil
}

// Orphans returns all orphans, including those that are just being started on another node. If this
// leader fails, the new node's report may not have reached anyone.
func (g *Ledger) Orphans() (all []*pb.Instance) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	for _, e := range g.entries {
		for _, i := range []*pb.Instance{e.record, e.orphan} {
			if isOrphan(i) {
				all = append(all, i)
			}
		}
	}
	return all
}

// VoterListed adds the orphans that another voter knows.
func (g *Ledger) VoterListed(orphans []*pb.Instance) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, i := range orphans {
		if isReal(i) || i.GetNodeId() != "" {
			continue
		}
		e := g.entry(i.GetInstanceId())
		last, reserved := e.record, e.reserved()
		if outlives(last, i) {
			continue
		}
		if last != nil || reserved == nil || reserved.GetGeneration() < i.GetGeneration() {
			e.becomeOrphan(i)
		}
		if e.record == i && last != nil && !isOrphan(last) {
			e.setAside(last) // an earlier copy, to be stopped once the instance runs elsewhere
		}
		g.file(e)
	}
}

// LeaderListed drops the orphans that were missing from the leader's list twice in a row. Once is
// not enough, since this node may learn of a lost node just before the leader does. It returns the
// ids that are missing for the first time.
func (g *Ledger) LeaderListed(orphans []*pb.Instance, before map[string]struct{}) (doubted map[string]struct{}) {
	has := map[string]struct{}{}
	for _, i := range orphans {
		has[i.GetInstanceId()] = struct{}{}
	}
	doubted = map[string]struct{}{}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, i := range g.index.OnNode("") {
		id := i.GetInstanceId()
		if _, ok := has[id]; ok {
			continue
		}
		if _, again := before[id]; again {
			e := g.entry(id)
			e.record = nil
			g.comeBack(e)
			g.file(e)
			continue
		}
		doubted[id] = struct{}{}
	}
	return doubted
}

// ForgetLost forgets lost instances that are too old, and the oldest ones if there are too many.
func (g *Ledger) ForgetLost(now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, n := range g.nodes {
		n.lostLongAgo = n.epoch > 0 && now.Sub(n.lost) > KeepLost
	}
	lost := slices.DeleteFunc(g.index.OnNode(""), func(i *pb.Instance) bool { return fact.Live(i.GetStatus()) })
	slices.SortFunc(lost, func(a, b *pb.Instance) int {
		return a.GetFinishedAt().AsTime().Compare(b.GetFinishedAt().AsTime())
	})
	for n, i := range lost {
		if now.Sub(i.GetFinishedAt().AsTime()) > KeepLost || len(lost)-n > maxLost {
			e := g.entry(i.GetInstanceId())
			e.record = nil
			g.comeBack(e)
			g.file(e)
		}
	}
}
