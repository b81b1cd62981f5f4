package cluster

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// timedPings is how many pings make a measurement. With three nodes, they take a minute.
const timedPings = 60

// Distance is the round trip from a voter to a majority of the voters. Each write waits that long
// while the voter leads.
type Distance struct {
	// Least comes from the fastest pings. A busy host delays many pings, but hardly all of them.
	Least time.Duration
	// Usual comes from the median pings.
	Usual time.Duration
}

// distances times the pings that gossip sends anyway, and passes them on to another delegate.
type distances struct {
	memberlist.PingDelegate

	nodeID string

	mu    sync.Mutex                 // guards pings
	pings map[string][]time.Duration // the latest round trips, by node id
}

// NotifyPingComplete records a round trip.
func (d *distances) NotifyPingComplete(n *memberlist.Node, took time.Duration, payload []byte) {
	d.PingDelegate.NotifyPingComplete(n, took, payload)
	d.record(n.Name, took)
}

func (d *distances) record(nodeID string, took time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	pings := d.pings[nodeID]
	if len(pings) == timedPings {
		pings = slices.Delete(pings, 0, 1)
	}
	d.pings[nodeID] = append(pings, took)
}

// Distance returns how far this node is from the other voters. It reports false unless the node is
// one of several voters, and all others have answered enough pings.
func (c *Cluster) Distance() (Distance, bool) {
	return c.gossip.distances.toMajority(c.seats.configuredVoters())
}

func (d *distances) toMajority(voters []string) (Distance, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(voters) < 2 || !slices.Contains(voters, d.nodeID) {
		return Distance{}, false
	}
	least, usual := make([]time.Duration, len(voters)), make([]time.Duration, len(voters))
	for n, id := range voters {
		if id == d.nodeID {
			continue
		}
		pings := slices.Sorted(slices.Values(d.pings[id]))
		if len(pings) < timedPings {
			return Distance{}, false
		}
		least[n], usual[n] = pings[0], pings[timedPings/2]
	}
	slices.Sort(least)
	slices.Sort(usual)
	return Distance{Least: least[len(voters)/2], Usual: usual[len(voters)/2]}, true
}
