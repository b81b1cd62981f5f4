package cluster

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/wasmatrix/wasmatrix/cluster/linkwatch"
)

// Gossip also works while a firewall passes only TCP, but it is slow then, and detects failures
// late. memberlist says only in its log that a node doesn't answer over UDP.

const (
	// udpPings is how many pings in a row a live node must leave unanswered until its UDP counts as
	// blocked. A dead node is detected earlier.
	udpPings = 6
	// maxUDPSilent limits how many such nodes are reported.
	maxUDPSilent = 16
)

// unanswered counts the pings over UDP that a node has not answered since it last did.
type unanswered struct {
	pings int
	last  time.Time
}

// udpWatch finds the nodes that don't answer over UDP.
type udpWatch struct {
	cfg    Config
	roster *roster
	links  *linkwatch.Watch

	mu    sync.Mutex            // guards nodes
	nodes map[string]unanswered // by node id
}

// heard evaluates a line of memberlist's log.
func (u *udpWatch) heard(line string) {
	_, rest, found := strings.Cut(line, "Failed UDP ping: ")
	if !found { // this comes alone if this host doesn't let the ping out
		_, rest, found = strings.Cut(line, "Was able to connect to ")
	}
	id, _, _ := strings.Cut(rest, " ")
	if !found || !isID(id) {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	// One probe may log both lines, and an announcement sends many pings at once.
	if was := u.nodes[id]; time.Since(was.last) >= 2*u.cfg.timing().probeInterval {
		u.nodes[id] = unanswered{pings: was.pings + 1, last: time.Now()}
		if was.pings < udpPings {
			u.links.Suspect(id)
		}
	}
}

// UDPSilent returns the ids of live nodes that don't answer this one over UDP, although they answer
// over TCP. If there are many, it returns some of them.
func (c *Cluster) UDPSilent() []string { return c.udp.silent() }

// silent implements [Cluster.UDPSilent].
func (u *udpWatch) silent() []string {
	u.mu.Lock()
	defer u.mu.Unlock()
	var ids []string
	for id, p := range u.nodes {
		switch m := u.roster.get(id); {
		case m == nil || m.State != stateAlive:
			delete(u.nodes, id)
		case p.pings >= udpPings:
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids[:min(len(ids), maxUDPSilent)]
}

// AckPayload returns what this node adds to its answer to a ping.
func (u *udpWatch) AckPayload() []byte { return u.links.Answer() }

// NotifyPingComplete records that a node has answered over UDP.
func (u *udpWatch) NotifyPingComplete(n *memberlist.Node, roundTrip time.Duration, payload []byte) {
	u.links.Heard(n.Name, roundTrip, payload)
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.nodes, n.Name)
}
