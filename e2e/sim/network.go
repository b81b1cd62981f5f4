package sim

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// A connection that can't deliver messages breaks after a time between breaksAfter and
	// breaksWithin, because of the timeouts in rpc/client.go.
	breaksAfter, breaksWithin = 5 * time.Second, 15 * time.Second
	// connectTimeout limits how long a connection attempt takes.
	connectTimeout = 2 * time.Second
)

// network delivers messages between nodes. What happens to a message depends on the seed, the
// sender, the recipient, the method, and the number of earlier messages of that kind. So it is the
// same in every run, as long as the nodes behave alike.
//
// As with TCP, single messages don't get lost. They are delayed during a cut, or their connection
// breaks. In that case, the sender doesn't know whether the message arrived.
type network struct {
	seed uint64

	mu      sync.Mutex // guards what follows
	nodes   map[string]*life
	cut     map[way]bool
	frozen  map[string]bool
	rough   bool // messages may be late, and connections break
	wires   map[way]*wire
	sent    map[string]uint64
	changed chan struct{} // closed and replaced when cut, frozen or nodes change
	closed  bool
}

// way is a direction between two nodes. For wires, it leads from the caller to the server.
type way struct{ from, to string }

// wire is a connection.
type wire struct {
	way

	net         *network
	here, there *life         // both ends; here is nil for a client
	broken      chan struct{} // closed when the connection breaks
	stuck       bool          // guarded by net.mu: blocked by a cut, and about to break
}

func newNetwork(seed uint64) *network {
	return &network{
		seed: seed, nodes: map[string]*life{}, cut: map[way]bool{}, frozen: map[string]bool{}, wires: map[way]*wire{},
		sent: map[string]uint64{}, changed: make(chan struct{}),
	}
}

// chance returns the random generator for the next message of a kind.
func (n *network) chance(w way, kind string) *rand.Rand {
	key := w.from + ">" + w.to + kind
	n.mu.Lock()
	n.sent[key]++
	count := n.sent[key]
	n.mu.Unlock()
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(key)) // never fails
	return rand.New(rand.NewPCG(n.seed, hash.Sum64()+count*0x9e3779b97f4a7c15))
}

// fate is what happens to a request and its response.
type fate struct {
	there, back time.Duration
	// The connection breaks before the request arrives, or before the response does.
	losesRequest, losesAnswer bool
}

func (n *network) fate(w way, kind string) fate {
	c := n.chance(w, kind)
	f := fate{there: n.delay(c), back: n.delay(c)}
	if n.isRough() {
		f.losesRequest, f.losesAnswer = c.IntN(300) == 0, c.IntN(150) == 0
	}
	return f
}

// delay returns the latency of a message: usually that of a local network, and sometimes that of a
// busy one.
func (n *network) delay(c *rand.Rand) time.Duration {
	least, share := 100*time.Microsecond, c.IntN(100)
	switch {
	case share >= 95 && n.isRough():
		return least + time.Duration(c.Int64N(int64(400*time.Millisecond)))
	case share >= 70 && n.isRough():
		return least + time.Duration(c.Int64N(int64(20*time.Millisecond)))
	}
	return least + time.Duration(c.Int64N(int64(time.Millisecond)))
}

func (n *network) isRough() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.rough
}

func (n *network) setRough(rough bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rough = rough
}

// change calls do, which may modify cut, frozen and nodes, and applies the changes to all wires.
func (n *network) change(do func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	do()
	close(n.changed)
	n.changed = make(chan struct{})
	for _, w := range n.wires {
		n.watchLocked(w)
	}
}

// watchLocked breaks a wire if one of its ends has died, and schedules that if it is blocked by a
// cut.
func (n *network) watchLocked(w *wire) {
	open := n.openLocked(w.from, w.to) && n.openLocked(w.to, w.from)
	switch {
	case open && (!n.livesLocked(w.here) || !n.livesLocked(w.there)):
		n.breakLocked(w)
	case open:
		w.stuck = false
	case !w.stuck:
		w.stuck = true
		c := rand.New(rand.NewPCG(n.seed, n.sent[w.from+w.to]))
		n.sent[w.from+w.to]++
		time.AfterFunc(breaksAfter+time.Duration(c.Int64N(int64(breaksWithin-breaksAfter))), func() {
			n.mu.Lock()
			defer n.mu.Unlock()
			if w.stuck {
				n.breakLocked(w)
			}
		})
	}
}

// openLocked reports whether messages can pass from one node to another. It doesn't check whether
// the nodes are alive.
func (n *network) openLocked(from, to string) bool {
	return !n.cut[way{from, to}] && !n.frozen[from] && !n.frozen[to]
}

func (n *network) open(from, to string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.openLocked(from, to)
}

// joined reports whether two nodes can reach each other.
func (n *network) joined(a, b string) bool { return n.open(a, b) && n.open(b, a) }

// livesLocked reports whether l is the current life of its node. Messages of earlier ones are
// dropped.
func (n *network) livesLocked(l *life) bool { return l == nil || n.nodes[l.addr] == l }

func (n *network) lives(l *life) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.livesLocked(l)
}

func (n *network) isFrozen(node string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.frozen[node]
}

func (n *network) breakLocked(w *wire) {
	if n.wires[w.way] == w {
		delete(n.wires, w.way)
		close(w.broken)
	}
}

func (w *wire) sever() {
	w.net.mu.Lock()
	defer w.net.mu.Unlock()
	w.net.breakLocked(w)
}

var errBroken = status.Error(codes.Unavailable, "error reading from server: the connection broke")

// connect returns the wire from a node or client to another node.
func (n *network) connect(ctx context.Context, here *life, w way) (*wire, error) {
	patience := time.NewTimer(connectTimeout)
	defer patience.Stop()
	for {
		n.mu.Lock()
		there, known, changed := n.nodes[w.to], n.wires[w], n.changed
		if n.closed || !n.livesLocked(here) {
			n.mu.Unlock()
			return nil, status.Error(codes.Unavailable, "this node has exited")
		}
		if known != nil && known.here == here {
			n.mu.Unlock()
			return known, nil
		}
		if n.openLocked(w.from, w.to) && n.openLocked(w.to, w.from) {
			if there == nil {
				n.mu.Unlock()
				return nil, status.Errorf(codes.Unavailable, "connect to %s: connection refused", w.to)
			}
			if known != nil { // from an earlier life
				n.breakLocked(known)
			}
			fresh := &wire{way: w, net: n, here: here, there: there, broken: make(chan struct{})}
			n.wires[w] = fresh
			n.mu.Unlock()
			return fresh, nil
		}
		n.mu.Unlock()
		select {
		case <-changed:
		case <-patience.C:
			return nil, status.Errorf(codes.Unavailable, "connect to %s: i/o timeout", w.to)
		case <-ctx.Done():
			return nil, fmt.Errorf("connect to %s: %w", w.to, context.Cause(ctx))
		}
	}
}

// carry returns when a message has arrived at the other end, or returns errBroken.
func (w *wire) carry(from, to string, delay time.Duration) error {
	timer := time.NewTimer(delay)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-w.broken:
		return errBroken
	}
	for {
		w.net.mu.Lock()
		open, changed := w.net.openLocked(from, to), w.net.changed
		w.net.mu.Unlock()
		if open {
			return nil
		}
		select {
		case <-changed:
		case <-w.broken:
			return errBroken
		}
	}
}

// close breaks all wires.
func (n *network) close() {
	n.change(func() {
		n.closed = true
		for _, w := range n.wires {
			n.breakLocked(w)
		}
	})
}

// statusOf converts an error to a gRPC status.
func statusOf(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, context.DeadlineExceeded):
		return status.Error(codes.DeadlineExceeded, err.Error())
	case errors.Is(err, context.Canceled):
		return status.Error(codes.Canceled, err.Error())
	}
	return status.Convert(err).Err()
}
