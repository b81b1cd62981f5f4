package live

import (
	"context"
	"io"
	"net/http"

	"github.com/wasmatrix/wasmatrix/fact"
)

// output takes one response through the gate. Each part needs the lease, and waits for the early
// commits before it. The node can't tell which request has written a file, so a response also waits
// for all files that were closed before it. Some exceptions keep readers fast beside uploads; see
// outputFor and Read.
type output struct {
	conn   *Conn
	ctx    context.Context //nolint:containedctx // of the request
	check  bool            // the request is a health check, whose response no client sees
	reads  bool            // the request is a GET, a HEAD or an OPTIONS
	passed uint64          // the change of the volume up to which the response needn't wait

	response *http.Response
	events   bool
}

type checkKey struct{}

// AsCheck returns the context for a health check, whose response waits only for the lease. If a
// volume that can't store made checks fail, the restart would lose the changes in memory.
func AsCheck(ctx context.Context) context.Context { return context.WithValue(ctx, checkKey{}, true) }

func isCheck(ctx context.Context) bool { return ctx.Value(checkKey{}) != nil }

// outputFor begins the output for a request that the guest has not seen yet. A request that only
// reads doesn't wait for the files of earlier responses. Any other one may be the retry of a failed
// upload, and find its file in memory.
func (c *Conn) outputFor(ctx context.Context, r *http.Request) *output {
	c.guest.mu.Lock()
	defer c.guest.mu.Unlock()
	c.written = 0
	o := &output{conn: c, ctx: ctx}
	switch {
	case isCheck(ctx):
		o.check = true
	case r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions:
		o.reads, o.passed = true, c.guest.awaited
	}
	c.withLogs = !o.reads // the record of an append-only store looks like the entry of a log
	return o
}

// pass waits until all that the guest has written so far may leave.
func (o *output) pass() error { return o.passWith(true) }

// passWith is like pass, and waits for files only if files is set.
func (o *output) passWith(files bool) error {
	c, g := o.conn, o.conn.guest
	if o.check {
		return g.Gate.AwaitLease(o.ctx)
	}
	g.mu.Lock()
	mark := c.mark
	mark.Stream = c.written >= window && len(c.out) >= window/4
	if files && mark.Change > o.passed {
		o.passed, g.awaited = mark.Change, max(g.awaited, mark.Change)
	} else {
		mark.Change = 0
	}
	g.mu.Unlock()
	return g.Gate.PassAfter(o.ctx, mark)
}

// bodyOf returns the body of a response whose head has passed.
func (o *output) bodyOf(resp *http.Response) io.Reader {
	o.response, o.events = resp, fact.IsEventStream(resp.Header)
	return o
}

// Read implements [io.Reader]. If each part of a download waited for files, it would move one
// window for each batch of the volume. So only the end of a long body waits for them, and not
// even that if the head has announced the length of a download.
func (o *output) Read(b []byte) (int, error) {
	n, err := o.response.Body.Read(b) // the last bytes of a known length come with io.EOF
	download := o.reads && o.response.ContentLength > window
	if withheld := o.passWith(o.events || !download && (err != nil || o.isShort())); withheld != nil {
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
