package web

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/wake"
)

const (
	// refusalsNeeded is how often load balancers usually have to hear that a node isn't ready before
	// they send it no more requests.
	refusalsNeeded = 3
	// reactionTime is the time for the last refusal to reach a load balancer, and for the requests
	// that it sends meanwhile to arrive.
	reactionTime = 500 * time.Millisecond
	// mostProbers limits how many addresses are remembered, because everybody may ask.
	mostProbers = 100
)

// probes remembers who keeps asking whether the node is ready, such as load balancers. A node that
// stops goes on serving requests until they have noticed.
type probes struct {
	mu      sync.Mutex // guards the fields below
	leaving bool
	by      map[string]*prober // by IP address

	refused chan struct{} // gets a value after a refusal
}

type prober struct {
	last     time.Time     // when it last asked
	every    time.Duration // time between its last two questions; 0 after the first one
	refusals int
	noticed  time.Time // when it has reacted to enough refusals
}

func newProbes() *probes { return &probes{by: map[string]*prober{}, refused: make(chan struct{}, 1)} }

// asked records a question from an address, and reports whether the node is leaving.
func (p *probes) asked(addr string) (leaving bool) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		host = addr
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	one := p.by[host]
	switch {
	case one != nil:
		one.every, one.last = now.Sub(one.last), now
	case len(p.by) < mostProbers:
		one = &prober{last: now}
		p.by[host] = one
	default:
		p.by = map[string]*prober{} // those who keep asking return soon
		return p.leaving
	}
	if p.leaving {
		if one.refusals++; one.refusals == refusalsNeeded {
			one.noticed = now.Add(reactionTime)
		}
		wake.Up(p.refused)
	}
	return p.leaving
}

// leave answers from now on that the node is leaving. It returns when everybody who keeps asking
// has heard that often enough. It doesn't wait for those who ask too rarely to hear it before ctx
// ends.
func (p *probes) leave(ctx context.Context) {
	began := time.Now()
	p.mu.Lock()
	p.leaving = true
	p.mu.Unlock()
	for {
		wait := p.patience(ctx, began)
		if wait <= 0 {
			return
		}
		select {
		case <-p.refused:
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
	}
}

// patience returns how long to wait for the next question or reaction, or 0 if none is worth it.
func (p *probes) patience(ctx context.Context, began time.Time) (longest time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	deadline, limited := ctx.Deadline()
	for _, one := range p.by {
		longest = max(longest, time.Until(one.noticed))
		tooSlow := limited && began.Add(refusalsNeeded*one.every).After(deadline)
		if one.every == 0 || one.refusals >= refusalsNeeded || tooSlow {
			continue
		}
		longest = max(longest, time.Until(one.last.Add(2*one.every+time.Second))) // it may have stopped asking
	}
	return longest
}
