package linkwatch

import (
	"slices"
	"time"
)

// timedPings is how many pings make a distance. With three nodes, they take a minute.
const timedPings = 60

// Distance is the round trip from a voter to a majority of the voters. Each write waits that long
// while the voter leads. The zero value is a distance that isn't known.
type Distance struct {
	// Least comes from the fastest pings, and Usual from the median ones.
	Least, Usual time.Duration
}

// ShareDistance updates this node's distance, and the one in its answers. The distance is known
// while the node is one of several voters, and all others have answered enough pings.
func (w *Watch) ShareDistance(voters []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.distance = Distance{}
	if !slices.Contains(voters, w.selfID) {
		return
	}
	least, usual := make([]time.Duration, len(voters)), make([]time.Duration, len(voters))
	for n, id := range voters {
		if id == w.selfID {
			continue
		}
		p := w.peers[id]
		if p == nil || len(p.pings) < timedPings {
			return
		}
		pings := slices.Sorted(slices.Values(p.pings))
		least[n], usual[n] = pings[0], pings[timedPings/2]
	}
	slices.Sort(least)
	slices.Sort(usual)
	w.distance = Distance{Least: least[len(voters)/2], Usual: usual[len(voters)/2]}
}

// Distance returns the distance of this node or another one. Other nodes tell only the usual one.
func (w *Watch) Distance(nodeID string) Distance {
	w.mu.Lock()
	defer w.mu.Unlock()
	if nodeID == w.selfID {
		return w.distance
	}
	if p := w.peers[nodeID]; p != nil {
		return Distance{Usual: p.distance}
	}
	return Distance{}
}
