package autotls

import (
	"cmp"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"
)

const (
	// tolerance is how far clocks may differ before the authority's is used.
	tolerance = time.Minute
	// maxResponse limits a response of the authority in bytes.
	maxResponse = 1 << 20
	// usualHold is the pause after a rate limit that doesn't say when it ends, and longestHold limits
	// one that does.
	usualHold   = time.Hour
	longestHold = week + day
)

// clock tells the authority's time. After the first response, it doesn't follow this host's clock,
// which may be wrong or be set.
type clock struct {
	mu    sync.Mutex
	then  time.Time // the authority's time at the last response
	heard time.Time // this host's monotonic time then; zero before
}

func (c *clock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.heard.IsZero() {
		return time.Now().UTC().Round(0)
	}
	return c.then.Add(time.Since(c.heard))
}

// set takes the time from the header Date, which has only whole seconds.
func (c *clock) set(date time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.heard, c.then = time.Now(), date
	if c.heard.Sub(date).Abs() < tolerance {
		c.then = c.heard.UTC().Round(0)
	}
}

// transport carries the requests of one attempt. It reads the headers that the ACME library
// ignores. After a response that asks for a pause, it sends nothing more.
type transport struct {
	next  http.RoundTripper
	clock *clock

	heldUntil time.Time // zero unless the authority has asked for a pause
	limited   bool      // the reason is a rate limit
}

var errHeld = problemf(reasonAuthority, "The authority is overloaded or in maintenance, and has asked for a pause.")

// RoundTrip implements [http.RoundTripper].
func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !t.heldUntil.IsZero() {
		return nil, errHeld
	}
	resp, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if date, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		t.clock.set(date)
	}
	now := t.clock.now()
	pause := retryAfter(resp.Header.Get("Retry-After"), now)
	if t.limited = resp.StatusCode == http.StatusTooManyRequests; t.limited || resp.StatusCode >= 400 && pause > 0 {
		t.heldUntil = now.Add(cmp.Or(pause, usualHold))
	}
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.LimitReader(resp.Body, maxResponse), resp.Body}
	return resp, nil
}

// retryAfter returns the pause that a header Retry-After asks for, or 0.
func retryAfter(header string, now time.Time) time.Duration {
	if seconds, err := strconv.ParseUint(header, 10, 32); err == nil {
		return min(time.Duration(seconds)*time.Second, longestHold)
	}
	if at, err := http.ParseTime(header); err == nil {
		return min(max(at.Sub(now), time.Second), longestHold)
	}
	return 0
}
