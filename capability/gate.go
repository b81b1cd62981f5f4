package capability

import (
	"bytes"
	"context"
	"io"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// ErrWithheld is the error for output of a process that has ended behind its closed [Gate].
var ErrWithheld = Errorf(Interrupted, "the process was stopped while its node had no contact with the leader")

// Gate holds back what leaves one run of a process. All output waits while the process has no
// lease. Responses also wait until the changes before them are stored. runtime/DESIGN.md lists the
// exits.
//
// An open gate takes no lock, and allocates nothing. A nil gate is always open.
type Gate struct {
	// Changes may be nil. It is set before the guest runs.
	Changes Changes

	life    context.Context //nolint:containedctx // ends with the process
	created time.Time
	// openFor counts from created. Each exit reads the clock, because a timer that closed the gate
	// would be late after a pause of the host.
	openFor atomic.Int64

	mu      sync.Mutex    // guards renewed
	renewed chan struct{} // closed when openFor changes
}

// Changes are what a process takes for done, although the node stores it later. Their numbers
// increase.
type Changes interface {
	// Unstored returns the number of the last such change, or 0 if it is stored. It must not wait.
	// Short appends to files count only if withLogs is set.
	Unstored(withLogs bool) uint64
	// AwaitStored waits until all changes up to a number are stored.
	AwaitStored(ctx context.Context, upTo uint64) error
}

// NewGate returns an open gate for a process that ends with life.
func NewGate(life context.Context) *Gate {
	g := &Gate{life: life, created: time.Now(), renewed: make(chan struct{})}
	g.openFor.Store(math.MaxInt64)
	return g
}

// OpenUntil sets the time at which the gate closes by itself.
func (g *Gate) OpenUntil(end time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.openFor.Store(int64(end.Sub(g.created)))
	close(g.renewed)
	g.renewed = make(chan struct{})
}

// IsOpen reports whether the process may run and send.
func (g *Gate) IsOpen() bool { return g == nil || int64(time.Since(g.created)) < g.openFor.Load() }

// Pass waits until the gate is open. It returns an error if ctx or the process ends first.
func (g *Gate) Pass(ctx context.Context) error {
	for !g.IsOpen() {
		g.mu.Lock()
		renewed := g.renewed
		g.mu.Unlock()
		if g.IsOpen() {
			break
		}
		select {
		case <-renewed:
		case <-g.life.Done():
			return ErrWithheld
		case <-ctx.Done():
			return FromError(ctx.Err())
		}
	}
	return nil
}

// Mark returns the number of the last change that output of this moment may tell of, or 0 if all
// are stored.
func (g *Gate) Mark(withLogs bool) uint64 {
	if g == nil || g.Changes == nil {
		return 0
	}
	return g.Changes.Unstored(withLogs)
}

// PassAfter is like Pass, but first waits until the changes up to a [Gate.Mark] are stored.
func (g *Gate) PassAfter(ctx context.Context, mark uint64) error {
	if mark == 0 {
		return g.Pass(ctx)
	}
	storing, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(g.life, func() {
		if !g.IsOpen() { // a process that ends with its lease still stores its files, and its clients get their responses
			stop()
		}
	})()
	unstored := g.Changes.AwaitStored(storing, mark)
	if err := g.Pass(ctx); err != nil {
		return err
	}
	return unstored
}

// Body returns a body whose parts and end each pass the gate. A body in memory leaves with its
// call, and keeps its type so that it can be sent again.
func (g *Gate) Body(ctx context.Context, body io.Reader) io.Reader {
	switch body.(type) {
	case nil, *bytes.Reader, *strings.Reader:
		return body
	}
	if g == nil {
		return body
	}
	return gatedBody{body, func() error { return g.Pass(ctx) }}
}

type gatedBody struct {
	from io.Reader
	pass func() error
}

// Read implements [io.Reader].
func (b gatedBody) Read(p []byte) (int, error) {
	n, err := b.from.Read(p)
	if err := b.pass(); err != nil {
		return 0, err
	}
	return n, err //nolint:wrapcheck // io.Reader
}

// Close implements [io.Closer].
func (b gatedBody) Close() error {
	if c, ok := b.from.(io.Closer); ok {
		return c.Close()
	}
	return nil
}
