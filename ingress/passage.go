package ingress

import (
	"context"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// linger is how long a process may be silent, before a client that has closed its side of the
// connection counts as gone. It is short, because the process learns of that only afterwards.
const linger = time.Second

// passage follows a request on its way to another node, and its response on the way back.
type passage struct {
	w       *response
	process bool      // answers
	long    *lentBody // nil for a short body
	link    net.Conn  // is set if the request may switch its protocol
	trace   httptrace.ClientTrace

	informing sync.Mutex // held while w gets an informational response, and guards answered
	answered  bool

	mu      sync.Mutex // guards the fields below
	sent    bool       // the whole request
	writing bool       // to the client
	moved   time.Time  // when either of them has last ended
}

// send sends the request, and returns the final response.
func (p *passage) send(ctx context.Context, over *http.Transport, r *http.Request) (*http.Response, error) {
	if !p.process && p.long == nil && !p.w.upgrade.wanted() { // there is nothing to follow
		return over.RoundTrip(r.WithContext(ctx)) //nolint:wrapcheck // the caller says what it means
	}
	p.trace.Got1xxResponse, p.trace.WroteRequest = p.inform, p.noteSent
	if p.w.upgrade.wanted() {
		p.trace.GotConn = func(got httptrace.GotConnInfo) { p.link = got.Conn }
	}
	resp, err := over.RoundTrip(r.WithContext(httptrace.WithClientTrace(ctx, &p.trace)))
	p.informing.Lock() // after an error, the transport may still be reading
	defer p.informing.Unlock()
	p.answered = true
	return resp, err //nolint:wrapcheck // likewise
}

func (p *passage) inform(status int, header textproto.MIMEHeader) error {
	p.informing.Lock()
	defer p.informing.Unlock()
	switch {
	case p.answered:
	case status != http.StatusContinue:
		p.w.Inform(status, http.Header(header))
	case p.long != nil:
		p.long.ask()
	}
	return nil
}

func (p *passage) noteSent(httptrace.WroteRequestInfo) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sent, p.moved = true, time.Now()
}

// Write passes a part of the response to the client.
func (p *passage) Write(b []byte) (int, error) {
	p.noteWriting(true)
	defer p.noteWriting(false)
	return p.w.Write(b)
}

func (p *passage) noteWriting(writing bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.writing, p.moved = writing, time.Now()
}

// awaitDeparture returns when a process may learn that its client has left, or when ctx ends. The
// process gets the whole request first. And a client that has closed only its own side gets the
// response, until the process is silent.
func (p *passage) awaitDeparture(ctx context.Context) {
	for left := time.Now(); ctx.Err() == nil; {
		wait := linger
		p.mu.Lock()
		if !p.writing && (p.sent || time.Since(left) > guestPause) {
			wait -= time.Since(p.moved)
		}
		p.mu.Unlock()
		if wait <= 0 {
			return
		}
		retry.Pause(ctx, wait)
	}
}
