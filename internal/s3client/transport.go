package s3client

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/internal/stall"
)

const (
	patience = 10 * time.Minute
	// longestPause limits what Retry-After can ask for.
	longestPause = 2 * time.Minute
)

// transport adds what the library lacks. It follows the attempts of a [Write], and it pauses all
// requests of an app when the service tells one of them to slow down. Other apps don't pause,
// because many limits of S3 apply only to one key or prefix.
type transport struct {
	*http.Transport

	mu     sync.Mutex       // guards pauses
	pauses map[string]pause // by app
}

type pause struct {
	until time.Time
	last  time.Duration // 0 after another answer
}

// Write describes a conditional write.
type Write struct {
	// DeleteIfMatch is the ETag that a deletion needs; "" for any.
	DeleteIfMatch string
	// Unsure is set when an attempt has got no clear answer. If that attempt was carried out, it makes
	// the condition of the next one fail.
	Unsure bool
}

type writeKey struct{}

// In returns the context for the write's request.
func (w *Write) In(ctx context.Context) context.Context { return context.WithValue(ctx, writeKey{}, w) }

// RoundTrip implements [http.RoundTripper].
func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	app := share.AppIn(r.Context())
	if wait := time.Until(t.pausedUntil(app)); wait > 0 && !retry.Pause(r.Context(), wait) {
		return nil, fmt.Errorf("it has asked to slow down: %w", r.Context().Err())
	}
	w, conditional := r.Context().Value(writeKey{}).(*Write)
	if conditional && w.DeleteIfMatch != "" && r.Method == http.MethodDelete {
		r = r.Clone(r.Context())
		r.Header.Set("If-Match", `"`+w.DeleteIfMatch+`"`)
	}
	ctx := r.Context()
	resp, err := t.Transport.RoundTrip(r.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn:     func(got httptrace.GotConnInfo) { stall.FollowConn(ctx, got.Conn) },
		PutIdleConn: func(error) { stall.Follow(ctx, nil) },
	})))
	if err == nil {
		t.observe(app, resp)
	}
	// A proxy may answer 503 after the write, and a response with 200 may contain an error.
	if conditional && (err != nil || resp.StatusCode/100 != 4) {
		w.Unsure = true
	}
	return resp, err
}

func (t *transport) pausedUntil(app string) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.pauses[app].until
}

func (t *transport) observe(app string, resp *http.Response) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p, now := t.pauses[app], time.Now()
	switch {
	case resp.StatusCode == http.StatusServiceUnavailable || resp.StatusCode == http.StatusTooManyRequests:
		if now.After(p.until) { // requests that were sent together count once
			p.last = retry.Backoff{First: time.Second / 2, Most: 15 * time.Second}.After(p.last)
		}
		p.until = now.Add(max(p.until.Sub(now), p.last, min(retryAfter(resp.Header, now), longestPause)))
		t.pauses[app] = p
	case now.Sub(p.until) < patience: // [Client.Patiently] may still ask for it
		t.pauses[app] = pause{until: p.until}
	default:
		delete(t.pauses, app)
	}
}

func retryAfter(h http.Header, now time.Time) time.Duration {
	text := h.Get("Retry-After")
	if at, err := http.ParseTime(text); err == nil {
		return at.Sub(now)
	}
	seconds, _ := strconv.ParseUint(text, 10, 16) // 0 unless it is a number
	return time.Duration(seconds) * time.Second
}

// refused reports whether a status says that a request is wrong, so that repeating it is useless.
func refused(status int) bool { return status/100 == 4 && status != http.StatusTooManyRequests }
