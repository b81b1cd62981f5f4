package cluster

import (
	"context"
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
	// suspectExchanges is how often a suspect and this node exchange their lists. The first exchange
	// tells the suspect, and the second may come before it has refuted.
	suspectExchanges = 3
)

// unanswered counts the pings over UDP that a node has not answered since it last did.
type unanswered struct {
	pings   int
	last    time.Time
	overTCP bool // whether the node has answered over TCP meanwhile
}

// udpWatch finds the nodes that don't answer over UDP.
type udpWatch struct {
	cfg    Config
	roster *roster
	links  *linkwatch.Watch
	// suspects has the ids of the nodes that must hear over TCP that they are suspected. If it is
	// full, gossip declares further ones dead until its next regular exchange.
	suspects chan string

	mu    sync.Mutex            // guards nodes
	nodes map[string]unanswered // by node id
}

func newUDPWatch(cfg Config, roster *roster) *udpWatch {
	return &udpWatch{
		cfg: cfg, roster: roster, links: linkwatch.New(cfg.NodeID, cfg.Clock),
		suspects: make(chan string, maxUDPSilent), nodes: map[string]unanswered{},
	}
}

// heard evaluates a line of memberlist's log.
func (u *udpWatch) heard(line string) {
	if id, ok := idAfter(line, "Failed UDP ping: "); ok {
		u.count(id, false)
	}
	if id, ok := idAfter(line, "Was able to connect to "); ok { // it comes alone if no ping gets out
		u.count(id, true)
	}
	if id, ok := idAfter(line, "Suspect "); ok && u.answersOverTCP(id) {
		select {
		case u.suspects <- id:
		default:
		}
	}
}

func idAfter(line, words string) (id string, ok bool) {
	_, rest, _ := strings.Cut(line, words)
	id, _, _ = strings.Cut(rest, " ")
	return id, isID(id)
}

func (u *udpWatch) count(nodeID string, overTCP bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	n := u.nodes[nodeID]
	n.overTCP = n.overTCP || overTCP
	// One probe may log both lines, and an announcement sends many pings at once.
	if time.Since(n.last) >= 2*u.cfg.timing().probeInterval {
		n.pings, n.last = n.pings+1, time.Now()
		if n.pings <= udpPings {
			u.links.Suspect(nodeID)
		}
	}
	u.nodes[nodeID] = n
}

func (u *udpWatch) answersOverTCP(nodeID string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.nodes[nodeID].overTCP
}

// tellSuspects lets nodes without UDP refute a suspicion, until ctx ends. memberlist sends
// suspicions and refutations over UDP, so one late answer would get such a node declared dead.
func (u *udpWatch) tellSuspects(ctx context.Context, list *memberlist.Memberlist) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case id := <-u.suspects:
			m := u.roster.get(id)
			for n := 0; n < suspectExchanges && m != nil && m.State == stateAlive && ctx.Err() == nil; n++ {
				if _, err := list.Join([]string{m.GossipAddr}); err != nil {
					u.cfg.Log.DebugContext(ctx, "could not tell a node that it is suspected", "peer", m.Name, "err", err)
					break
				}
			}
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
