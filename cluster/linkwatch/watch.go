package linkwatch

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/cluster/health"
	"github.com/wasmatrix/wasmatrix/internal/clock"
)

const (
	// lostInARow is how many probes make a finding. Each lost probe includes several retransmissions.
	lostInARow = 2
	// mostTold limits the nodes that one answer names.
	mostTold = 4
	// An answer has the time in milliseconds, the number of node ids, those ids, the
	// milliseconds that the node's disk takes, and its distance in microseconds. Version 0.7 sends no
	// distance.
	answerHead, idSize, diskSize, distanceSize = 9, len(uuid.UUID{}), 4, 4
	// diskCountsFor is how long the time of another node's disk counts.
	diskCountsFor = 5 * time.Second
)

// Watch holds what a node knows about links and clocks.
type Watch struct {
	selfID  string
	clock   *clock.Clock // gets the times of the other nodes
	timings timings

	mu       sync.Mutex             // guards the fields below
	peers    map[string]*peer       // by node id
	losses   map[string]int         // by node id: how many large probes in a row were lost
	failed   map[string]failedDials // by node id
	suspects map[string]bool        // the ids of the nodes to probe in the next round
	disk     time.Duration          // what this node's disk takes
	distance Distance
}

// peer is what the answers of another node have said.
type peer struct {
	heard     time.Time
	unreached []string
	disk      time.Duration   // -1 if it doesn't tell
	distance  time.Duration   // 0 if it doesn't tell
	pings     []time.Duration // the latest round trips
}

// New returns the watch of a node.
func New(nodeID string, c *clock.Clock) *Watch {
	return &Watch{
		selfID: nodeID, clock: c, peers: map[string]*peer{}, losses: map[string]int{},
		failed: map[string]failedDials{}, suspects: map[string]bool{},
		timings: timings{nearest: map[string]time.Duration{}, doubted: map[string]time.Time{}, results: map[string]health.Peer{}},
	}
}

// Answer returns the payload for an answer to a ping.
func (w *Watch) Answer() []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	answer := append(binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixMilli())), 0)
	for _, nodeID := range w.unreachedLocked() {
		if id, err := uuid.Parse(nodeID); err == nil && answer[answerHead-1] < mostTold {
			answer = append(answer, id[:]...)
			answer[answerHead-1]++
		}
	}
	answer = binary.BigEndian.AppendUint32(answer, uint32(min(w.disk.Milliseconds(), math.MaxUint32)))
	return binary.BigEndian.AppendUint32(answer, uint32(min(w.distance.Usual.Microseconds(), math.MaxUint32)))
}

// ShareDisk sets the time of this node's disk for its answers, and returns those of other nodes.
func (w *Watch) ShareDisk(took time.Duration) (others []time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.disk = took
	for _, p := range w.peers {
		if p.disk >= 0 && time.Since(p.heard) < diskCountsFor {
			others = append(others, p.disk)
		}
	}
	return others
}

func (w *Watch) unreachedLocked() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(w.losses)), func(id string) bool { return w.losses[id] < lostInARow })
}

// Heard takes the payload of an answer that has just arrived.
func (w *Watch) Heard(nodeID string, roundTrip time.Duration, answer []byte) {
	w.timings.measured(nodeID, roundTrip)
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(answer) < answerHead || len(answer) < answerHead+int(answer[answerHead-1])*idSize {
		delete(w.peers, nodeID)
		return
	}
	if w.peers[nodeID] == nil {
		w.peers[nodeID] = &peer{}
	}
	p := w.peers[nodeID]
	p.heard, p.unreached, p.disk, p.distance = time.Now(), nil, -1, 0
	p.pings = append(p.pings[max(0, len(p.pings)+1-timedPings):], roundTrip)
	rest := answer[answerHead+int(answer[answerHead-1])*idSize:]
	if len(rest) >= diskSize {
		p.disk = time.Duration(binary.BigEndian.Uint32(rest)) * time.Millisecond
	}
	if len(rest) >= diskSize+distanceSize {
		p.distance = time.Duration(binary.BigEndian.Uint32(rest[diskSize:])) * time.Microsecond
	}
	for n := range min(int(answer[answerHead-1]), mostTold) {
		p.unreached = append(p.unreached, uuid.UUID(answer[answerHead+n*idSize:]).String())
	}
	w.clock.Heard(nodeID, time.UnixMilli(int64(binary.BigEndian.Uint64(answer))), roundTrip)
}

// Fault says what is wrong with the link to a node, in either direction. It returns "" if nothing
// is known.
func (w *Watch) Fault(nodeID string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if p := w.peers[nodeID]; w.losses[nodeID] >= lostInARow || p != nil && slices.Contains(p.unreached, w.selfID) {
		return "large packets are lost on that link, so check the MTU of both hosts"
	}
	return ""
}

// Findings holds the faults that a node knows of, by node id.
type Findings struct {
	// Unreached has the nodes that a node's large packets don't reach.
	Unreached map[string][]string
	// Broken has the nodes to which a voter can't connect. Package cluster adds them from gossip.
	Broken map[string][]string
	// Slow has the nodes that a voter finds much slower than others. They come from gossip, too.
	Slow map[string][]string
	// Clocks has the clocks that are off, and how far they are ahead of the median.
	Clocks map[string]time.Duration
}

// Findings returns the faults of the nodes that are alive, which include this one.
func (w *Watch) Findings(alive []string) Findings {
	w.mu.Lock()
	defer w.mu.Unlock()
	unreached, offsets := map[string][]string{w.selfID: w.unreachedLocked()}, map[string]time.Duration{w.selfID: 0}
	measured := w.clock.Offsets()
	// Gossip pings the nodes in turn, so answers are rarer in a large cluster.
	outdated := time.Minute + time.Duration(len(alive))*2*time.Second
	for _, id := range alive {
		if p := w.peers[id]; p != nil && time.Since(p.heard) < outdated {
			unreached[id] = p.unreached
			if offset, known := measured[id]; known {
				offsets[id] = offset
			}
		}
	}
	return Findings{Unreached: unreached, Clocks: clocksOff(offsets, len(alive))}
}

// FaultyLinks counts the links between live nodes that are broken, slow or lose large packets, by
// node id. A link counts once for each end, if one of the trusted nodes has found the fault.
func (f Findings) FaultyLinks(alive, trusted []string) map[string]int {
	counts, seen := map[string]int{}, map[[2]string]bool{}
	for _, a := range trusted {
		for _, b := range slices.Concat(f.Broken[a], f.MutuallySlow(a), f.Unreached[a]) {
			if link := [2]string{min(a, b), max(a, b)}; !seen[link] && slices.Contains(alive, b) {
				seen[link] = true
				counts[a]++
				counts[b]++
			}
		}
	}
	return counts
}

// MutuallySlow returns the nodes that a node finds slow, and that find it slow, too. If only one
// end does, the other may be a sick host, and a second voter may be about to find that.
func (f Findings) MutuallySlow(nodeID string) []string {
	return slices.DeleteFunc(slices.Clone(f.Slow[nodeID]), func(id string) bool { return !slices.Contains(f.Slow[id], nodeID) })
}

// clocksOff compares clocks with their median. It returns none while the nodes that are not
// measured yet could put the blame on others.
func clocksOff(offsets map[string]time.Duration, nodes int) map[string]time.Duration {
	sorted := slices.Sorted(maps.Values(offsets))
	median := sorted[len(sorted)/2]
	if other := sorted[(len(sorted)-1)/2]; other.Abs() < median.Abs() {
		median = other
	}
	off := map[string]time.Duration{}
	for id, offset := range offsets {
		if (offset - median).Abs() > clock.Tolerance {
			off[id] = offset - median
		}
	}
	if len(offsets) < nodes && 2*(len(offsets)-len(off)) <= nodes {
		return nil
	}
	return off
}
