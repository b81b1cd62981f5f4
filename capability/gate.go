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
// lease, and until the early commits before it are stored. Responses also wait for files.
// runtime/DESIGN.md lists the exits.
//
// An open gate takes no lock, and allocates nothing. A nil gate is always open.
type Gate struct {
	// Changes and Commits may be nil. They are set before the guest runs.
	Changes Changes
	Commits Commits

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
	// Unstored returns the changes that aren't stored yet. It must not wait.
	Unstored() Unstored
	// AwaitStored waits until all changes up to a number are stored.
	AwaitStored(ctx context.Context, upTo uint64) error
}

// Unstored holds the number of the last change of each kind, or 0 if that change is stored.
type Unstored struct {
	// Any includes writes to open files, modes and times.
	Any uint64
	// Finished includes names and closed files, except for short appends to logs.
	Finished uint64
	// SQLite includes what a guest's own SQLite writes to its databases and journals.
	SQLite uint64
}

// Commits are the commits of a process that have returned early, before they were stored. Their
// numbers increase.
type Commits interface {
	// Unstored returns the number of the last one, or 0 if it is stored. It must not wait.
	Unstored() uint64
	// AwaitStored waits until all up to a number are stored, and returns an error if one is lost. If
	// a stream has to wait, the next commits aren't early, so that it keeps its speed.
	AwaitStored(ctx context.Context, upTo uint64, stream bool) error
}

// Mark names what some output may tell of. Its numbers are 0 if all is stored.
type Mark struct {
	Change, Commit uint64
	// Stream is set if much more output is waiting behind it.
	Stream bool
}

// streamBytes is the size from which one write counts as a part of a stream.
const streamBytes = 16 << 10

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

// AwaitLease waits until the gate is open. It returns an error if ctx or the process ends first. It
// isn't enough for new output.
func (g *Gate) AwaitLease(ctx context.Context) error {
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

// Pass waits until output of this moment may leave. It returns an error if it never may.
func (g *Gate) Pass(ctx context.Context) error { return g.PassBytes(ctx, 0) }

// PassBytes is like Pass, for the next part of a body or a connection.
func (g *Gate) PassBytes(ctx context.Context, size int) error {
	return g.PassAfter(ctx, Mark{Commit: g.lastCommit(), Stream: size >= streamBytes})
}

func (g *Gate) lastCommit() uint64 {
	if g == nil || g.Commits == nil {
		return 0
	}
	return g.Commits.Unstored()
}

// Unstored returns what a response that is written at this moment may tell of: the last early
// commit, or 0, and the changes of files. Its sender makes a [Mark] of them.
func (g *Gate) Unstored() (commit uint64, changes Unstored) {
	if g != nil && g.Changes != nil {
		changes = g.Changes.Unstored()
	}
	return g.lastCommit(), changes
}

// PassAfter is like Pass, for output with a mark.
func (g *Gate) PassAfter(ctx context.Context, m Mark) error {
	if m.Change == 0 && m.Commit == 0 {
		return g.AwaitLease(ctx)
	}
	storing, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(g.life, func() {
		if !g.IsOpen() { // a process that ends with its lease still stores its data, and its clients get their responses
			stop()
		}
	})()
	var unstored error
	if m.Commit != 0 {
		unstored = g.Commits.AwaitStored(storing, m.Commit, m.Stream)
	}
	if m.Change != 0 && unstored == nil {
		unstored = g.Changes.AwaitStored(storing, m.Change)
	}
	if err := g.AwaitLease(ctx); err != nil {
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
	return gatedBody{body, func(size int) error { return g.PassBytes(ctx, size) }}
}

type gatedBody struct {
	from io.Reader
	pass func(size int) error
}

// Read implements [io.Reader].
func (b gatedBody) Read(p []byte) (int, error) {
	n, err := b.from.Read(p)
	if err := b.pass(n); err != nil {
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
