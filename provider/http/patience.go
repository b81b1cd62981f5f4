package httpclient

import (
	"cmp"
	"context"
	"net/http/httptrace"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

// patience ends an exchange if the server makes it wait for too long. The time that the guest needs
// doesn't count.
type patience struct {
	limits capability.HTTPLimits
	cancel context.CancelCauseFunc
	stop   context.CancelFunc // ends the limit of the whole exchange

	mu    sync.Mutex // guards the fields below: the transport sends the body in the background
	timer *time.Timer
	until time.Time // zero while nobody waits for the server
	host  string
	phase phase
}

// phase is what an exchange waits for.
type phase int

const (
	connecting phase = iota
	answering
	reading
)

// limits returns how long a request may wait each time. The provider's timeout applies if it is
// lower than what the guest wants, or if the guest wants nothing.
//
// Guests whose redirects are followed may have been built for a host without these limits. They
// were promised that a server must answer within the provider's timeout, 5 seconds by default, or
// else within their own limit for the whole exchange.
func (c *Client) limits(r *capability.HTTPRequest) capability.HTTPLimits {
	usual, most := capability.UsualHTTPLimits, c.cfg.Timeout
	if most > 0 {
		usual = capability.HTTPLimits{Connect: most, FirstByte: most, BetweenBytes: most}
	}
	if r.Follow {
		answer := cmp.Or(r.Limits.Total, most, capability.DefaultTimeout)
		usual.Connect, usual.FirstByte = min(answer, capability.UsualHTTPLimits.Connect), answer
		usual.BetweenBytes = max(usual.BetweenBytes, r.Limits.Total)
	}
	limit := func(wanted, usual time.Duration) time.Duration {
		if wanted > 0 && most > 0 {
			return min(wanted, most)
		}
		return cmp.Or(wanted, usual)
	}
	return capability.HTTPLimits{
		Connect:      limit(r.Limits.Connect, usual.Connect),
		FirstByte:    limit(r.Limits.FirstByte, usual.FirstByte),
		BetweenBytes: limit(r.Limits.BetweenBytes, usual.BetweenBytes),
		Total:        r.Limits.Total,
	}
}

// newPatience returns the context for an exchange with these limits. The caller must end it.
func newPatience(ctx context.Context, limits capability.HTTPLimits) (context.Context, *patience) {
	p := &patience{stop: func() {}, limits: limits}
	if limits.Total > 0 {
		ctx, p.stop = context.WithTimeoutCause(ctx, limits.Total, capability.Errorf(
			capability.Timeout, "no complete response within %s, the limit of the request", limits.Total,
		).Because(capability.ResponseTimeout))
	}
	ctx, p.cancel = context.WithCancelCause(ctx)
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { p.wait(answering) },
	}), p
}

// connect begins to wait for a connection to a host.
func (p *patience) connect(host string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.host, p.phase = host, connecting
	p.waitLocked()
}

// wait begins a phase, or begins it again because the exchange has made progress.
func (p *patience) wait(next phase) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if next < p.phase { // the rest of a request's body, while the response is being read
		return
	}
	p.phase = next
	p.waitLocked()
}

func (p *patience) waitLocked() {
	limit := p.limit()
	p.until = time.Now().Add(limit)
	if p.timer == nil {
		p.timer = time.AfterFunc(limit, p.expire)
		return
	}
	p.timer.Reset(limit)
}

// rest is called when the exchange waits for the guest in a phase.
func (p *patience) rest(in phase) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if in < p.phase {
		return
	}
	p.phase, p.until = in, time.Time{}
	if p.timer != nil {
		p.timer.Stop()
	}
}

func (p *patience) end() {
	p.rest(reading)
	p.cancel(nil)
	p.stop()
}

func (p *patience) limit() time.Duration {
	return [...]time.Duration{connecting: p.limits.Connect, answering: p.limits.FirstByte, reading: p.limits.BetweenBytes}[p.phase]
}

// expire ends the exchange, unless it has made progress since the timer expired.
func (p *patience) expire() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.until.IsZero() || time.Now().Before(p.until) {
		return
	}
	text, reason := "no connection to %s within %s", capability.ConnectionTimeout
	switch p.phase {
	case connecting:
	case answering:
		text, reason = "%s did not answer within %s", capability.ResponseTimeout
	case reading:
		text, reason = "%s sent nothing for %s in the middle of its response", capability.ReadTimeout
	}
	p.cancel(capability.Errorf(capability.Timeout, text, p.host, p.limit()).Because(reason))
}
