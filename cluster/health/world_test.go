package health

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

const ms = time.Millisecond

// world is a cluster of voters whose gossip is perfect. Its functions get the time since the start.
type world struct {
	ids    []string
	random *rand.Rand
	// probe returns a probe between two nodes, and whether it is ever answered.
	probe func(now time.Duration, from, to string) (Probe, bool)
	disk  func(now time.Duration, id string) DiskWork
	// peer returns the flags of a node.
	peer func(now time.Duration, id string) Peer

	now   time.Duration
	links map[string]Links
	disks map[string]Disk
	aside map[string]Verdict
}

func newWorld(seed uint64, ids ...string) *world {
	return &world{
		ids: ids, random: rand.New(rand.NewPCG(seed, 0)), links: map[string]Links{}, disks: map[string]Disk{},
		probe: func(time.Duration, string, string) (Probe, bool) { return roundTrip(ms) },
		disk:  func(time.Duration, string) DiskWork { return DiskWork{Took: ms} },
		peer:  func(time.Duration, string) Peer { return Peer{} },
	}
}

func roundTrip(d time.Duration) (Probe, bool) {
	return Probe{min(d, Patience), min(2*d, Patience)}, true
}

// lossy returns a probe over a link that loses a share of its packets. A lost one is repeated after
// a second while connecting, and after 200 ms later on.
func (w *world) lossy(share float64, usual time.Duration) (Probe, bool) {
	lost := func(packets int) bool {
		for range packets {
			if w.random.Float64() < share {
				return true
			}
		}
		return false
	}
	switch {
	case lost(2):
		return roundTrip(Patience)
	case lost(3):
		return Probe{usual, min(3*usual+200*ms, Patience)}, true
	}
	return roundTrip(usual)
}

// faultOf gives the links of one node a fault.
func (w *world) faultOf(id string, fault func(now time.Duration) (Probe, bool)) {
	usual := w.probe
	w.probe = func(now time.Duration, from, to string) (Probe, bool) {
		if from == id || to == id {
			return fault(now)
		}
		return usual(now, from, to)
	}
}

func (w *world) tick() {
	var nodes []Node
	for _, id := range w.ids {
		peers, work := map[string]Peer{}, w.disk(w.now, id)
		for _, other := range w.ids {
			if other != id {
				p := w.peer(w.now, other)
				probe, answered := w.probe(w.now, id, other)
				p.Voter, p.Probes, p.Answered = true, []Probe{probe}, answered
				p.Suspects = w.links[other].Suspect() == id
				peers[other] = p
				work.Peers = append(work.Peers, w.disk(max(w.now-time.Second, 0), other).Took)
			}
		}
		w.links[id], w.disks[id] = w.links[id].After(peers), w.disks[id].After(work)
		n := Node{ID: id, Voter: true, Alive: !w.peer(w.now, id).Dead, Findings: w.links[id].Findings()}
		if own, found := w.disks[id].Finding(id); found {
			n.Findings = append(n.Findings, own)
		}
		nodes = append(nodes, n)
	}
	w.now, w.aside = w.now+Tick, Decide(nodes)
}

// run lets some time pass. It returns the nodes that were set aside, and when the first one was.
func (w *world) run(d time.Duration) (ids []string, first time.Duration) {
	ever, began := map[string]Verdict{}, w.now
	for w.now < began+d {
		w.tick()
		if len(ever) == 0 {
			first = w.now - began
		}
		maps.Copy(ever, w.aside)
	}
	return slices.Sorted(maps.Keys(ever)), first
}
