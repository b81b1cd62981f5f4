package agent

import (
	"context"
	"sync"
	"time"
)

// gate lets a few guests start at the same time, each within a time limit. Only a few guests of an
// owner have a turn or wait for one, so no app keeps those of others waiting for long.
type gate struct {
	turns chan struct{} // semaphore
	each  int           // places for an owner
	limit time.Duration
	slow  error // ends a start that reaches the limit

	mu     sync.Mutex
	owners map[string]*places // by name
}

type places struct {
	taken  chan struct{} // semaphore
	guests int           // that have a place or want one
}

func newGate(turns, each int, limit time.Duration, slow error) *gate {
	return &gate{turns: make(chan struct{}, turns), each: each, limit: limit, slow: slow, owners: map[string]*places{}}
}

// enter waits for a turn, which the caller must end with leave. An empty name stands for no owner.
func (g *gate) enter(ctx context.Context, name string) (leave func(), err error) {
	release, err := g.reserve(ctx, name)
	if err != nil {
		return nil, err
	}
	select {
	case g.turns <- struct{}{}:
		return func() {
			<-g.turns
			release()
		}, nil
	case <-ctx.Done():
		release()
		return nil, context.Cause(ctx)
	}
}

// reserve waits for one of the places of an owner.
func (g *gate) reserve(ctx context.Context, name string) (release func(), err error) {
	if name == "" {
		return func() {}, nil
	}
	g.mu.Lock()
	p := g.owners[name]
	if p == nil {
		p = &places{taken: make(chan struct{}, g.each)}
		g.owners[name] = p
	}
	p.guests++
	g.mu.Unlock()
	forget := func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if p.guests--; p.guests == 0 {
			delete(g.owners, name)
		}
	}
	select {
	case p.taken <- struct{}{}:
		return func() { <-p.taken; forget() }, nil
	case <-ctx.Done():
		forget()
		return nil, context.Cause(ctx)
	}
}
