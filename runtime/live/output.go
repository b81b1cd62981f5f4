package live

import (
	"context"
	"io"
	"net/http"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
)

// output takes one response through the gate. Each part needs the lease, and waits for the early
// commits before it. The node can't tell which request has written a file, so a response also waits
// for all earlier changes of the volume. Some exceptions keep readers fast beside logs and uploads;
// see changeLocked and Read.
type output struct {
	conn    *Conn
	ctx     context.Context //nolint:containedctx // of the request
	check   bool            // the request is a health check, whose response no client sees
	reads   bool            // the request is a GET, a HEAD or an OPTIONS, and has not been upgraded
	earlier uint64          // the last change for which another response waited when the request came
	passed  uint64          // the last change for which this response has waited

	response *http.Response
	events   bool
}

type checkKey struct{}

// AsCheck returns the context for a health check, whose response waits only for the lease. If a
// volume that can't store made checks fail, the restart would lose the changes in memory.
func AsCheck(ctx context.Context) context.Context { return context.WithValue(ctx, checkKey{}, true) }

func isCheck(ctx context.Context) bool { return ctx.Value(checkKey{}) != nil }

// outputFor begins the output for a request that the guest has not seen yet.
func (c *Conn) outputFor(ctx context.Context, r *http.Request) *output {
	c.guest.mu.Lock()
	defer c.guest.mu.Unlock()
	c.written = 0
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions
	return &output{conn: c, ctx: ctx, check: isCheck(ctx), reads: reads, earlier: c.guest.awaited}
}

// part says how much a part of a response may tell of the volume.
type part int

const (
	// message is a head, an event, a frame, or a part that the client can act on by itself.
	message part = iota
	// bulk is a later part of a long body.
	bulk
	// fragment is a part of a long body with an announced length. The client waits for the rest.
	fragment
)

// pass waits until a part that the guest has written may leave.
func (o *output) pass(p part) error {
	c, g := o.conn, o.conn.guest
	if o.check {
		return g.Gate.AwaitLease(o.ctx)
	}
	g.mu.Lock()
	mark := capability.Mark{Commit: c.commit, Stream: c.written >= window && len(c.out) >= window/4}
	if change := o.changeLocked(p); change > o.passed {
		mark.Change, o.passed, g.awaited = change, change, max(g.awaited, change)
	}
	g.mu.Unlock()
	return g.Gate.PassAfter(o.ctx, mark)
}

// changeLocked returns the change of the volume that a part waits for, or 0. A request that only
// reads doesn't wait for the files of earlier responses. Any other one may be the retry of a failed
// upload, and find its file in memory.
func (o *output) changeLocked(p part) uint64 {
	switch changes := o.conn.changes; {
	case p == fragment:
		return 0
	case !o.reads:
		return changes.Any
	case p == message && changes.Finished > o.earlier:
		return max(changes.Finished, changes.SQLite)
	default:
		return changes.SQLite
	}
}

// bodyOf returns the body of a response whose head has passed.
func (o *output) bodyOf(resp *http.Response) io.Reader {
	o.response, o.events = resp, fact.IsEventStream(resp.Header)
	return o
}

// Read implements [io.Reader]. If each part of a download waited for files, it would move one
// window for each batch of the volume.
func (o *output) Read(b []byte) (int, error) {
	n, err := o.response.Body.Read(b) // the last bytes of a known length come with io.EOF
	p := bulk
	switch download := o.response.ContentLength > window; {
	case o.events, !download && (err != nil || o.isShort()):
		p = message
	case download && err == nil:
		p = fragment
	}
	if withheld := o.pass(p); withheld != nil {
		return 0, withheld
	}
	return n, err //nolint:wrapcheck // io.Reader
}

// isShort reports whether the guest has written less than a window of the response so far.
func (o *output) isShort() bool {
	o.conn.guest.mu.Lock()
	defer o.conn.guest.mu.Unlock()
	return o.conn.written < window
}
