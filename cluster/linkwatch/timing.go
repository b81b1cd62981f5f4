package linkwatch

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/health"
)

// The pings of gossip and the routine probes cost nothing extra, but are too rare for a score. So a
// slow one only raises a doubt, and the node then gets a timed probe in each tick.

const (
	// doubtFor is how long a doubt lasts.
	doubtFor = 3 * time.Second
	// connectWithin is how long a timed probe may take to connect. With longer round trips, gossip
	// takes a node for dead.
	connectWithin = 8 * time.Second
)

// timings holds the times of the links to other nodes, by node id.
type timings struct {
	mu      sync.Mutex // guards the fields below
	nearest map[string]time.Duration
	doubted map[string]time.Time
	results map[string]health.Peer // since they were last taken
}

// measured takes the round trip of a ping or a connection.
func (t *timings) measured(nodeID string, roundTrip time.Duration) {
	t.mu.Lock()
	nearest := min(cmp.Or(t.nearest[nodeID], roundTrip), roundTrip)
	t.nearest[nodeID] = nearest
	t.mu.Unlock()
	if roundTrip >= max(health.Noticeable/4, nearest*5/4) {
		t.doubt(nodeID)
	}
}

func (t *timings) doubt(nodeID string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.doubted[nodeID] = time.Now()
}

// Doubted returns the ids of the nodes whose links have just been slow, or have lost a packet.
func (w *Watch) Doubted() []string {
	t := &w.timings
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.doubted, func(_ string, at time.Time) bool { return time.Since(at) > doubtFor })
	return slices.Sorted(maps.Keys(t.doubted))
}

// Dial connects to an address.
type Dial func(ctx context.Context, network, addr string) (net.Conn, error)

// Time sends one probe, and returns when it has ended. [Watch.Timed] has its result earlier if it
// is late. A port that refuses the connection gives no result: its node has stopped or restarts.
func (w *Watch) Time(ctx context.Context, dial Dial, nodeID, addr string) {
	dialing, cancel := context.WithTimeout(ctx, connectWithin)
	defer cancel()
	ctx, cancel = context.WithTimeout(ctx, portPatience)
	defer cancel()
	began, connected := time.Now(), make(chan time.Duration, 1)
	record := func() {
		probe := health.Probe{Connect: health.Patience, Total: min(time.Since(began), health.Patience)}
		select {
		case took := <-connected:
			probe.Connect = min(took, health.Patience)
		default:
		}
		w.timings.edit(nodeID, func(p *health.Peer) { p.Probes = append(p.Probes, probe) })
	}
	overdue := time.AfterFunc(health.Patience, record)
	conn, err := dial(dialing, "tcp", addr)
	if errors.Is(err, syscall.ECONNREFUSED) {
		overdue.Stop()
	}
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	took := time.Since(began)
	connected <- took
	w.timings.measured(nodeID, took)
	if took >= health.Patience { // a pause can't explain that, so the link must not count as silent
		w.timings.edit(nodeID, func(p *health.Peer) { p.Answered = true })
	}
	_, _ = conn.Write(make([]byte, routineSize)) // if the port has closed the connection, so much the faster
	for !getsClosed(conn) {
	}
	if ctx.Err() != nil {
		return
	}
	if overdue.Stop() {
		record()
	}
	w.timings.edit(nodeID, func(p *health.Peer) { p.Answered = true })
}

func (t *timings) edit(nodeID string, change func(*health.Peer)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.results[nodeID]
	change(&p)
	t.results[nodeID] = p
}

// Timed returns the results since it was last called, by node id.
func (w *Watch) Timed() map[string]health.Peer {
	t := &w.timings
	t.mu.Lock()
	defer t.mu.Unlock()
	results := t.results
	t.results = map[string]health.Peer{}
	for id, p := range results {
		p.Nearest = t.nearest[id]
		results[id] = p
	}
	return results
}
