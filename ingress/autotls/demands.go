package autotls

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// demandsKept is how long a node remembers the issuer's answer about a name, and mostDemands for
	// how many names. So strangers cause at most ten questions a second on each node.
	demandsKept = 5 * time.Second
	mostDemands = 50
	// askers is the number of questions in flight.
	askers = 4
)

// demands are the questions whether names below wildcard routes get a certificate. Clients choose
// these names, so the questions are limited.
type demands struct {
	listed []string // names of the operator, which strangers can't crowd out
	ask    func(ctx context.Context, name string) error
	queue  chan *demand

	mu     sync.Mutex
	recent map[string]*demand
}

// demand is the question about one name.
type demand struct {
	name     string
	at       time.Time
	answered chan struct{}
	err      error // valid once answered is closed
}

func newDemands(listed []string, ask func(context.Context, string) error) *demands {
	return &demands{listed: listed, ask: ask, queue: make(chan *demand, mostDemands+len(listed)), recent: map[string]*demand{}}
}

// add returns the recent or a new question about a name, or nil if there are too many.
func (d *demands) add(name string) *demand {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.recent, func(_ string, old *demand) bool { return time.Since(old.at) > demandsKept })
	if known := d.recent[name]; known != nil {
		return known
	}
	if max(len(d.recent), len(d.queue)) >= mostDemands && !slices.Contains(d.listed, name) {
		return nil
	}
	one := &demand{name: name, at: time.Now(), answered: make(chan struct{})}
	select {
	case d.queue <- one:
		d.recent[name] = one
		return one
	default:
		return nil
	}
}

// run asks the questions until ctx ends.
func (d *demands) run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	for range askers {
		all.Go(func() {
			for {
				select {
				case one := <-d.queue:
					asking, cancel := context.WithDeadline(ctx, one.at.Add(handshakeWait))
					one.err = d.ask(asking, one.name)
					cancel()
					close(one.answered)
				case <-ctx.Done():
					return
				}
			}
		})
	}
}

// granted waits for the answer, and reports whether the name gets a certificate.
func (d *demand) granted(ctx context.Context) bool {
	select {
	case <-d.answered:
		return d.err == nil
	case <-ctx.Done():
		return false
	}
}
