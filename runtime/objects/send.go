package objects

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

const (
	// Receiver begins what the ingress gets in place of an instance's id. The app follows.
	Receiver = "objects:"
	// findWithin is how long a call waits for a node that runs its object.
	findWithin = 20 * time.Second
	// leaderLook is how often a node with calls and sockets is checked.
	leaderLook = 250 * time.Millisecond
)

// Send makes a call, and takes its stream. It never repeats a call that may have been delivered.
func (h *Host) Send(ctx context.Context, c *Call) (m Message, err error) {
	defer func() {
		if err != nil {
			c.Discard()
		}
	}()
	if c.Database == "" {
		return h.exchange(ctx, context.Background(), c, h.cluster.Call)
	}
	again := retry.Backoff{First: 2 * time.Millisecond, Most: 100 * time.Millisecond}
	for began, nodeID := time.Now(), ""; ; {
		if err := retry.Pass(ctx); err != nil {
			return m, err
		}
		nodeID = h.finder.choose(nodeID)
		if m, err = h.sendTo(ctx, nodeID, c); err == nil {
			h.finder.found(nodeID)
		}
		if failureOf(err) != elsewhere {
			return m, err
		}
		if time.Since(began) > findWithin || !again.Wait(ctx) {
			return m, Errorf(Retryable, "the Durable Object can't be reached: %s", err)
		}
	}
}

func (h *Host) sendTo(ctx context.Context, nodeID string, c *Call) (Message, error) {
	if nodeID == h.nodeID || nodeID == "" {
		return h.Deliver(ctx, c)
	}
	return h.exchange(ctx, h.finder.watch(nodeID), c, func(call fact.Call, r *http.Request) (*http.Response, error) {
		resp, unsent, err := h.cluster.CallNode(nodeID, Receiver+c.App, call, r)
		if unsent {
			return nil, Errorf(elsewhere, "%s", err)
		}
		return resp, err
	})
}

// mostRemote limits the calls and streams of this node to one object on another, or to the
// entrypoints of one app. Each has a connection, and other receivers need some, too.
const mostRemote = 256

// takePlace waits until a call is within that limit.
func (h *Host) takePlace(ctx context.Context, c *Call) (leave func(), _ error) {
	ctx, cancel := context.WithTimeout(ctx, findWithin)
	defer cancel()
	receiver, app := cmp.Or(c.Database, c.App), fact.AppOf(c.Caller)
	if !h.places.Take(ctx, receiver, app) {
		return nil, Errorf(Overloaded, "this node has had %d calls and streams to the same receiver for %s, which is the limit",
			mostRemote, findWithin)
	}
	return sync.OnceFunc(func() { h.places.Give(receiver, app) }), nil
}

// finder finds the node that runs objects. Only voters know it, so other nodes try them in turn.
type finder struct {
	cluster Cluster
	life    context.Context //nolint:containedctx // ends the watches
	end     context.CancelFunc

	mu      sync.Mutex // guards the fields below
	guess   string     // the node that has last answered a call, or ""
	watched map[string]context.Context
}

// choose returns the node to ask, or "". refused is the last node that has not taken this call, or
// "". Other calls don't learn of a refusal, since it may concern only one app.
func (f *finder) choose(refused string) string {
	if leader, _ := f.cluster.Leader(); leader != "" {
		return leader
	}
	f.mu.Lock()
	guess := f.guess
	f.mu.Unlock()
	if refused == "" && guess != "" {
		return guess
	}
	voters := slices.DeleteFunc(f.cluster.Voters(), func(id string) bool { return !f.cluster.Alive(id) })
	if len(voters) == 0 {
		return refused
	}
	return voters[(slices.Index(voters, refused)+1)%len(voters)]
}

// found notes that a node has answered a call.
func (f *finder) found(nodeID string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.guess = nodeID
}

// forget notes that a node has ceased to run objects.
func (f *finder) forget(nodeID string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.guess == nodeID {
		f.guess = ""
	}
}

// watch returns a context that ends soon after a node has ceased to run objects. The kernel of a
// frozen node keeps its connections open.
func (f *finder) watch(nodeID string) context.Context {
	f.mu.Lock()
	defer f.mu.Unlock()
	if ctx := f.watched[nodeID]; ctx != nil && ctx.Err() == nil {
		return ctx
	}
	ctx, cancel := context.WithCancel(context.Background())
	f.watched[nodeID] = ctx
	go func() {
		defer cancel()
		for doubts := 0; retry.Pause(f.life, leaderLook); {
			if leader, _ := f.cluster.Leader(); leader == nodeID || leader == "" && f.cluster.Alive(nodeID) {
				doubts = 0
			} else if doubts++; doubts > 1 { // its last replies may be on their way
				f.forget(nodeID)
				return
			}
		}
	}()
	return ctx
}
