package runtime

import (
	"sync"
	"time"
)

// progress estimates how far compilations in child processes are: from the CPU time that they have
// used, and what the last one needed for the size of its module.
type progress struct {
	mu      sync.Mutex             // guards the fields below
	running map[string]compilation // by module hash
	perMiB  time.Duration          // CPU time
}

type compilation struct {
	pid   int
	size  int // of the module in bytes
	began time.Time
}

const (
	// usualPerMiB is the CPU time for a MiB of a module, until the first one has been compiled.
	usualPerMiB = 500 * time.Millisecond
	// mostDone is the highest estimate in percent.
	mostDone = 95
)

func newProgress() *progress {
	return &progress{running: map[string]compilation{}, perMiB: usualPerMiB}
}

func (p *progress) begin(hash string, c compilation) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running[hash] = c
}

// end is called with the CPU time that a compilation needed, or 0 if it failed.
func (p *progress) end(hash string, used time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	size := p.running[hash].size
	delete(p.running, hash)
	if size >= mib && used > 0 { // the start of the process matters for smaller ones
		p.perMiB = used * mib / time.Duration(size)
	}
}

// oldest returns when the oldest running compilation began, or else the current time.
func (p *progress) oldest() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	began := time.Now()
	for _, c := range p.running {
		if c.began.Before(began) {
			began = c.began
		}
	}
	return began
}

// Compiled returns about how many percent of a module are compiled, or 0 if it is not being
// compiled.
func (e *Engine) Compiled(hash string) int {
	p := e.progress
	p.mu.Lock()
	defer p.mu.Unlock()
	c, ok := p.running[hash]
	if !ok {
		return 0
	}
	whole := p.perMiB * time.Duration(c.size) / mib
	return min(mostDone, int(100*cpuTime(c)/max(whole, 1)))
}
