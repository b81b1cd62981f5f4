package cluster

import (
	"cmp"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The reasons for these numbers are in docs/internals/decisions/003-choosing-voters.md.
const (
	// littleData is the size below which a vote moves at once, and to a disk of any size.
	littleData = 32 << 20
	// A missing voter keeps its vote for a second for each waitBytes of data, up to longestWait.
	waitBytes   = 8 << 20
	longestWait = 15 * time.Minute
	// leftFactor multiplies that time for a voter that has shut down cleanly.
	leftFactor = 4
	// forgiveFactor is how many seconds of presence make up for one of absence.
	forgiveFactor = 4
	// crampedFor is the shortest time that a voter lacks room before it is exchanged.
	crampedFor = 30 * time.Second
	// reportWithin is how long a node that appears may take to report its room.
	reportWithin = 15 * time.Second
)

// sighting is what a voter sees of a node at one moment.
type sighting struct {
	Voter bool
	Alive bool
	Left  bool         // it has shut down cleanly, or may still be booting
	Size  *pb.CopySize // nil without a recent report
}

// sizes holds what it costs to move a vote, and how the nodes have fared. Each voter keeps its own,
// so a new leader continues a wait. A value is never changed.
type sizes struct {
	data, blobs int64         // that a new voter needs
	assumed     int64         // how much data there may be while the voters are still counting it
	patience    time.Duration // with a missing voter
	nodes       map[string]record
}

// record is the recent past of a node.
type record struct {
	sighting // the last one, with the last report

	absent     time.Duration // how much of the patience it has used up
	cramped    time.Duration // for how long it has lacked room
	unreported time.Duration // for how long it has been alive without a first report
}

// after returns the sizes when some time has passed.
func (s sizes) after(passed time.Duration, seen map[string]sighting) sizes {
	next := sizes{nodes: make(map[string]record, len(seen))}
	known := false
	for id, now := range seen {
		r := s.nodes[id]
		now.Size = cmp.Or(now.Size, r.Size)
		r.sighting = now
		next.nodes[id] = r
		if size := now.Size; now.Voter && now.Alive {
			next.data, next.blobs = max(next.data, size.GetData()), max(next.blobs, size.GetBlobs())
			if size.GetCounting() {
				next.assumed = max(next.assumed, size.GetHeld())
			} else {
				known = known || size.GetData() >= littleData
			}
		}
	}
	// The data doesn't shrink because a voter has restarted.
	next.data, next.blobs = max(next.data, min(s.data, next.assumed)), max(next.blobs, min(s.blobs, next.assumed))
	if known {
		next.assumed = 0
	}
	if data := max(next.data, next.assumed); data >= littleData {
		next.patience = time.Duration(min(data/waitBytes, int64(longestWait/time.Second))) * time.Second
	}
	for id, r := range next.nodes {
		next.nodes[id] = next.aged(r, passed)
	}
	return next
}

func (s sizes) aged(r record, passed time.Duration) record {
	switch {
	case r.Alive:
		r.absent = max(0, r.absent-passed/forgiveFactor)
	case r.Left:
		r.absent += passed / leftFactor
	default:
		r.absent += passed
	}
	r.absent = min(r.absent, s.patience)
	size := r.Size
	if r.cramped += passed; s.data < littleData || size == nil || size.GetRoom() >= s.data+size.GetReserve() {
		r.cramped = 0
	}
	if r.Alive && size == nil {
		r.unreported += passed
	}
	return r
}

// lacks returns how many more bytes a node needs to hold the data, or 0 if none or it isn't known.
func (s sizes) lacks(nodeID string) int64 {
	size := s.nodes[nodeID].Size
	if size == nil || s.data < littleData {
		return 0
	}
	needs := s.data
	if s.blobs > 0 { // they leave a second reserve
		needs = max(needs, s.blobs+size.GetReserve())
	}
	return max(0, needs-size.GetRoom())
}

// lacksForGroups reports whether a node can't even hold the keys and the databases.
func (s sizes) lacksForGroups(nodeID string) bool {
	return s.lacks(nodeID) > 0 && s.nodes[nodeID].Size.GetRoom() < s.data-s.blobs
}

// remaining returns for how much longer a missing node is awaited.
func (s sizes) remaining(nodeID string) time.Duration {
	r := s.nodes[nodeID]
	if r.Left {
		return (s.patience - r.absent) * leftFactor
	}
	return s.patience - r.absent
}

// describe adds to a node's view what follows from the sizes.
func (s sizes) describe(n nodeView) nodeView {
	r, much := s.nodes[n.ID], s.data >= littleData
	size := r.Size
	n.Room, n.TooSmall = size.GetRoom(), s.lacks(n.ID) > 0
	n.Roomy = much && n.Room >= s.data+s.data/4+size.GetReserve()
	n.Cramped = r.cramped >= max(crampedFor, s.patience)
	n.HasCopy = much && size.GetHeld() >= s.data/2
	n.Copying = much && size != nil && size.GetData() < s.data-s.data/10
	n.Awaited = (n.Voter || n.Standby || n.HasCopy) && !n.Removed && s.remaining(n.ID) > 0
	mayLackRoom := r.unreported < reportWithin
	if size != nil {
		mayLackRoom = s.assumed > 0 && n.Room-size.GetReserve() < s.assumed
	}
	if s.patience > 0 && n.Alive && !n.Voter && !n.TooSmall && mayLackRoom {
		n.Settled = false
	}
	return n
}
