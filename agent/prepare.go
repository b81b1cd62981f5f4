package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/internal/calendar"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

const (
	// prepareAgain is when the agent tries again to compile a module that failed. Its instance runs
	// on another node, so this one probably lacks something.
	prepareAgain = 10 * time.Minute
	// checkPrepared is how often it loads compiled code, to find damaged and missing files.
	checkPrepared = calendar.Day
)

// preparer compiles modules whose instances run on other nodes, so that this node can take them
// over at once. It compiles one at a time, and only while no start waits for a compilation.
type preparer struct {
	modules *modules
	more    chan struct{} // has a token when wanted has changed

	mu     sync.Mutex // guards the fields below
	wanted []modulestore.Hash
	ready  map[modulestore.Hash]time.Time // when the code was last loaded
	failed map[modulestore.Hash]time.Time
}

func newPreparer(ms *modules) *preparer {
	return &preparer{
		modules: ms, more: make(chan struct{}, 1),
		ready: map[modulestore.Hash]time.Time{}, failed: map[modulestore.Hash]time.Time{},
	}
}

// want replaces the list of wanted modules, and returns those that are ready.
func (p *preparer) want(wanted []modulestore.Hash) (ready []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.wanted = wanted
	for _, h := range wanted {
		if _, ok := p.ready[h]; ok {
			ready = append(ready, string(h))
		}
	}
	wake.Up(p.more)
	return ready
}

// run prepares the wanted modules until ctx ends.
func (p *preparer) run(ctx context.Context) error {
	for {
		select {
		case <-p.more:
		case <-ctx.Done():
			return ctx.Err()
		}
		for _, h := range p.due(time.Now()) {
			if err := p.prepare(ctx, h); err != nil {
				return err
			}
		}
	}
}

// due returns the modules that can be compiled now. The leader has missing ones fetched, and then
// calls again.
func (p *preparer) due(now time.Time) []modulestore.Hash {
	p.mu.Lock()
	defer p.mu.Unlock()
	due := slices.DeleteFunc(slices.Clone(p.wanted), func(h modulestore.Hash) bool {
		_, here := p.modules.store.Has(h)
		return !here || now.Sub(p.ready[h]) < checkPrepared || now.Sub(p.failed[h]) < prepareAgain
	})
	unwanted := func(h modulestore.Hash, _ time.Time) bool { return !slices.Contains(p.wanted, h) }
	maps.DeleteFunc(p.ready, unwanted)
	maps.DeleteFunc(p.failed, unwanted)
	return due
}

// prepare compiles a module. It only returns an error if ctx has ended.
func (p *preparer) prepare(ctx context.Context, h modulestore.Hash) error {
	defer p.modules.keeper.use(h)()
	var err error
	if !p.modules.isPacked(h) { // static files are ready once they are here
		err = p.modules.engine.Prepare(ctx, string(h), func(context.Context) ([]byte, error) { return p.modules.store.Read(h) })
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil {
		p.ready[h] = time.Now()
		delete(p.failed, h)
		return nil
	}
	if errors.Is(err, context.Canceled) { // a start had to be faster; the leader calls again
		return nil
	}
	p.failed[h] = time.Now()
	p.modules.log.WarnContext(ctx, "could not prepare for the instances of another node; retrying later",
		"module", string(h), "err", err)
	return nil
}

// load reads the code of a prepared module into memory, where it stays for some time.
func (p *preparer) load(ctx context.Context, h modulestore.Hash, compile bool) error {
	p.mu.Lock()
	_, ready := p.ready[h]
	p.mu.Unlock()
	if !ready && !compile || p.modules.isPacked(h) { // static files have no code
		return nil
	}
	m, err := p.modules.engine.Compile(ctx, string(h), func(context.Context) ([]byte, error) { return p.modules.store.Read(h) })
	if err != nil {
		return fmt.Errorf("load module %s: %w", h.Short(), err)
	}
	m.Release()
	return nil
}
