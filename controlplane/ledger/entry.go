package ledger

import (
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// State says where an instance is.
type State int

const (
	// Unknown instances have no record that counts.
	Unknown State = iota
	// Reserved instances have a node for their first start, which has not reported them yet.
	Reserved
	// Reported instances are on the node that reports them, whether they run or have ended.
	Reported
	// Moving instances are on one node, while the leader starts them on another.
	Moving
	// Waiting instances have lost their node, and no other one has been chosen.
	Waiting
	// Relocating instances have lost their node, and the leader starts them on another.
	Relocating
	// Lost instances have lost their node, and their restart policy is never.
	Lost
)

// entry is what is known of one instance.
type entry struct {
	id string

	// What its node reported, or what replaced that when the node was lost. It may be nil.
	record *pb.Instance
	// A live copy on another node, while the instance waits for a node, or its node is only starting
	// it. It runs on, and counts again if the start fails.
	hidden *pb.Instance
	// The orphan that counts again if the node that is starting the instance gives it up.
	orphan *pb.Instance
	// Live copies on other nodes, at most one per node, which the leader stops. Those without a
	// revision are orders that were not answered, so the node may run the instance.
	duplicates []*pb.Instance

	plans *plans // nil if there are none

	filed *pb.Instance // the record in the index
	news  bool         // it started to wait, or has another duplicate
}

// plans is the part of an entry that belongs to one leadership, and ends with it.
type plans struct {
	reserved *pb.Instance // what its next node will report, once it has answered
	call     *Call        // the start in progress
	stops    int          // stops in progress, which no move may undo
	ordered  uint64       // the generation of a move whose outcome is unknown
	// When the first start, or the move of an instance that must not run twice, went unanswered.
	unanswered time.Time
}

func (e *entry) state() State {
	reserved := e.reserved() != nil
	switch {
	case e.record == nil && reserved:
		return Reserved
	case e.record == nil:
		return Unknown
	case e.record.GetNodeId() != "" && reserved:
		return Moving
	case e.record.GetNodeId() != "":
		return Reported
	case reserved:
		return Relocating
	case fact.Live(e.record.GetStatus()):
		return Waiting
	}
	return Lost
}

// plan returns the entry's plans, to change them.
func (e *entry) plan() *plans {
	if e.plans == nil {
		e.plans = &plans{}
	}
	return e.plans
}

func (e *entry) reserved() *pb.Instance {
	if e.plans == nil {
		return nil
	}
	return e.plans.reserved
}

func (e *entry) call() *Call {
	if e.plans == nil {
		return nil
	}
	return e.plans.call
}

func (e *entry) stopping() bool { return e.plans != nil && e.plans.stops > 0 }

// counts returns the record that uses capacity. A reservation comes first, so that nobody else gets
// its place.
func (e *entry) counts() *pb.Instance {
	if reserved := e.reserved(); reserved != nil {
		return reserved
	}
	return e.record
}

// shown returns the record that users see: that of the present node, while another one is only
// starting the instance.
func (e *entry) shown() *pb.Instance {
	switch {
	case e.hidden != nil:
		return e.hidden
	case e.state() == Moving:
		return e.record
	}
	return e.counts()
}

// isPlain reports whether a node's record is all that is known, or nothing.
func (e *entry) isPlain() bool {
	return e.plans == nil && e.hidden == nil && e.orphan == nil && len(e.duplicates) == 0 && !isOrphan(e.record)
}

func (e *entry) isOn(nodeID string) bool {
	is := func(i *pb.Instance) bool { return i != nil && i.GetNodeId() == nodeID }
	return is(e.record) || is(e.hidden) || is(e.reserved()) || slices.ContainsFunc(e.duplicates, is)
}

// isReal reports whether a record comes from an agent. The others are made by voters, and have no
// revision: reservations have a node, and instances that wait or are lost have none. Voters
// exchange the latter.
func isReal(i *pb.Instance) bool { return i.GetRevision() > 0 }

func isOrphan(i *pb.Instance) bool { return i != nil && i.GetNodeId() == "" }

func starting(i *pb.Instance) bool {
	return i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_STARTING
}

// merge takes in a record that an agent has reported.
func (e *entry) merge(i *pb.Instance) {
	e.dropDuplicate(i.GetNodeId())
	last := e.record
	wins := last == nil || fact.Merge(last, i) == i && !retries(last, i) || retries(i, last) || outlives(i, last)
	if e.hidden != nil && e.hidden.GetNodeId() == i.GetNodeId() {
		if !wins { // its previous node keeps reporting it
			e.hidden = fact.Merge(e.hidden, i)
			if !fact.Live(e.hidden.GetStatus()) && (e.orphan != nil || isOrphan(last) && fact.Live(last.GetStatus())) {
				e.hidden = nil // the orphan gets a node, whatever has become of this outdated copy
			}
			return
		}
		e.hidden = nil
	}
	switch {
	case !wins && last.GetNodeId() != i.GetNodeId():
		e.setAside(i)
	case wins:
		e.record = i
		if isOrphan(last) && fact.Live(last.GetStatus()) {
			e.orphan = last
		} else if last != nil && last.GetNodeId() != i.GetNodeId() {
			e.setAside(last)
		}
	}
	if retries(e.hidden, e.record) {
		e.record, e.hidden = e.hidden, nil
	}
	if !starting(e.record) && !isOrphan(e.record) { // it has started there, or ended
		if e.hidden != nil {
			e.addDuplicate(e.hidden)
		}
		e.hidden, e.orphan = nil, nil
	}
	if reserved := e.reserved(); reserved != nil && isReal(e.record) && fact.Merge(reserved, e.record) == e.record {
		e.plans.reserved = nil
	}
}

// outlives reports whether an instance runs although another record says that it is lost. Then a
// retry has started it on a second node. That copy counts, so that users can stop it.
func outlives(i, lost *pb.Instance) bool {
	return isReal(i) && fact.Live(i.GetStatus()) && isOrphan(lost) && !fact.Live(lost.GetStatus()) &&
		i.GetNodeName() != lost.GetNodeName()
}

// retries reports whether a copy is live although a first start has failed on another node.
// Leaders on both sides of a partition can start the same id. The live copy counts, because it may
// already have replaced the old version.
func retries(i, failed *pb.Instance) bool {
	return failed.GetStartError() != "" && fact.Live(i.GetStatus()) && i.GetNodeId() != failed.GetNodeId()
}

// setAside handles a record that doesn't count, because another one wins. While the instance waits
// for a node, or a node is only starting it, the other copy runs on. Otherwise it is a duplicate.
func (e *entry) setAside(i *pb.Instance) {
	if e.hidden == nil && fact.Live(i.GetStatus()) && (isOrphan(e.record) || starting(e.record)) {
		e.hidden = i
		return
	}
	e.addDuplicate(i)
}

// addDuplicate records a live copy on another node, so that the leader stops it.
func (e *entry) addDuplicate(i *pb.Instance) {
	if i.GetNodeId() == "" || !fact.Live(i.GetStatus()) {
		return
	}
	e.dropDuplicate(i.GetNodeId())
	e.duplicates, e.news = append(e.duplicates, i), true
}

func (e *entry) dropDuplicate(nodeID string) {
	e.duplicates = slices.DeleteFunc(e.duplicates, func(i *pb.Instance) bool { return i.GetNodeId() == nodeID })
}
