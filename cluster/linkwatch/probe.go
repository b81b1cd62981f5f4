package linkwatch

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/health"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

// The RPC port of every version closes a connection as soon as it reads zeros. So a probe sends a
// few zeros on one connection, and many on another. If only the first is closed, large packets are
// lost. UDP would not do: a router that clamps the MSS may drop large datagrams, and harm nothing.

const (
	// roundEvery is the interval between probes of the nodes that have failed a call or a probe.
	roundEvery = time.Second
	// routineRounds is how many rounds pass until a random node is probed, too.
	routineRounds = 60
	// watchedRounds is the same for the nodes that are watched. It divides routineRounds.
	watchedRounds = 3
	// probesAtOnce limits a round.
	probesAtOnce = 8
	// mostProbers is how many of the nodes without a vote probe their suspects in a round, on average.
	// All of them suspect a voter that is overloaded.
	mostProbers = 5
	// These sizes fill no packet, one of Ethernet, and a jumbo frame.
	smallSize, routineSize, jumboSize = 16, 1500, 9216
	// A probe waits in steps, so that a pause of this process costs it only one.
	step, steps = 250 * time.Millisecond, 6
	// dialPatience allows for one lost SYN, which is sent again after a second.
	dialPatience = 1500 * time.Millisecond
	// portPatience is a little less than the time after which the port closes a silent connection.
	portPatience = 4500 * time.Millisecond
)

// Node is another node.
type Node struct {
	Name, RPCAddr string
	// Watched nodes are probed every few seconds. A wrong MTU may spare the calls to them for long.
	Watched bool
}

// Network is what probes need.
type Network struct {
	// Others returns the other nodes that are alive, by id.
	Others func() map[string]Node
	// Unanswered returns the ids of the nodes that have not answered a call since it was last called,
	// or whose reports are missing.
	Unanswered func() []string
	// Votes reports whether this node is a voter.
	Votes func() bool
	Dial  Dial
	Log   *slog.Logger
}

// Run probes links until ctx ends.
func (w *Watch) Run(ctx context.Context, n Network) error {
	round := 0
	for range wake.Every(ctx, roundEvery) {
		round++
		unanswered := n.Unanswered()
		w.mu.Lock()
		suspects := slices.Concat(
			slices.Sorted(maps.Keys(w.losses)), slices.Sorted(maps.Keys(w.failed)), unanswered, slices.Collect(maps.Keys(w.suspects)))
		clear(w.suspects)
		affected := w.anyFaultLocked()
		w.mu.Unlock()
		if affected { // a leader must find out whether its other links are faulty, too
			suspects = slices.AppendSeq(suspects, maps.Keys(n.Others()))
		}
		if round%watchedRounds == 0 || len(suspects) > 0 {
			w.probeSome(ctx, n, suspects, round)
		}
	}
	return nil
}

// Suspect has the link to a node probed in the next round.
func (w *Watch) Suspect(nodeID string) {
	w.timings.doubt(nodeID)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.suspects[nodeID] = true
}

// anyFaultLocked reports whether a link of this node seems faulty, in either direction.
func (w *Watch) anyFaultLocked() bool {
	for _, p := range w.peers {
		if slices.Contains(p.unreached, w.selfID) {
			return true
		}
	}
	return len(w.losses) > 0
}

func (w *Watch) probeSome(ctx context.Context, n Network, suspects []string, round int) {
	others, sizes := n.Others(), map[string]int{}
	w.mu.Lock()
	maps.DeleteFunc(w.peers, func(id string, _ *peer) bool { return others[id] == Node{} })
	maps.DeleteFunc(w.losses, func(id string, _ int) bool { return others[id] == Node{} })
	maps.DeleteFunc(w.failed, func(id string, f failedDials) bool { return others[id] == Node{} && time.Since(f.last) > keepFailed })
	w.mu.Unlock()
	if round%routineRounds == 0 && len(others) > 0 {
		sizes[slices.Collect(maps.Keys(others))[rand.IntN(len(others))]] = routineSize //nolint:gosec // not a secret
	}
	if len(others) > mostProbers && !n.Votes() && rand.IntN(len(others)) >= mostProbers { //nolint:gosec // not a secret
		suspects = nil
	}
	for _, id := range suspects {
		if _, alive := others[id]; alive && len(sizes) < probesAtOnce {
			sizes[id] = jumboSize
		}
	}
	for id, other := range others {
		if other.Watched && round%watchedRounds == 0 {
			sizes[id] = max(sizes[id], routineSize)
		}
	}
	var probes sync.WaitGroup
	defer probes.Wait()
	for id, size := range sizes {
		probes.Go(func() {
			began := time.Now()
			found := n.probe(ctx, others[id].RPCAddr, size)
			if found != noConnection || time.Since(began) > health.Noticeable { // a refusal says nothing
				w.timings.measured(id, time.Since(began)/2) // it has taken two round trips
			}
			if ctx.Err() == nil && w.dialed(id, began, found != noConnection) {
				n.Log.InfoContext(ctx, "a node seems alive, but this node can't connect to it", "peer", others[id].Name)
			}
			if (found == arrived || found == lost) && w.count(id, found == lost) == lostInARow {
				n.Log.WarnContext(ctx, "large packets don't reach a node, although small ones do; check the MTU", "peer", others[id].Name)
			}
		})
	}
}

// count records the result of a probe, and returns how many in a row were lost.
func (w *Watch) count(nodeID string, wasLost bool) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.losses[nodeID]++; !wasLost {
		delete(w.losses, nodeID)
	}
	return w.losses[nodeID]
}

// outcome is the result of a probe.
type outcome int

const (
	unsure outcome = iota // the node stalls
	noConnection
	arrived
	lost // although a later, small packet has arrived
)

// probe finds out what happens to a large packet.
func (n Network) probe(ctx context.Context, addr string, size int) outcome {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, portPatience)
	defer cancel()
	large, err := n.send(ctx, addr, size)
	if large == nil {
		return noConnection
	}
	if err != nil {
		return unsure
	}
	found := arrived
	if !getsClosed(large) {
		if small, err := n.send(ctx, addr, smallSize); err != nil || !getsClosed(small) {
			return unsure
		}
		if !getsClosed(large) {
			found = lost
		}
	}
	if ctx.Err() != nil || time.Since(began) >= portPatience {
		return unsure
	}
	return found
}

// send sends zeros on a new connection, which is closed when ctx ends.
func (n Network) send(ctx context.Context, addr string, size int) (net.Conn, error) {
	dialing, cancel := context.WithTimeout(ctx, dialPatience)
	defer cancel()
	conn, err := n.Dial(dialing, "tcp", addr)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	_, err = conn.Write(make([]byte, size))
	return conn, err
}

// getsClosed reports whether the other side answers or closes a connection soon.
func getsClosed(conn net.Conn) bool {
	for range steps {
		err := conn.SetReadDeadline(time.Now().Add(step))
		if err == nil {
			_, err = conn.Read(make([]byte, 1))
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return true
		}
		if _, err := conn.Write([]byte{0}); err != nil { // a lost reset is only repeated in reply to a packet
			return true
		}
	}
	return false
}
