package ingress

import (
	"encoding/binary"
	"encoding/hex"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/pagecookie"
)

// maxRequestID is the length of the longest id that a client or a proxy can give its request.
const maxRequestID = 200

var errMaintenance = &statusError{http.StatusServiceUnavailable, "the app is in maintenance"}

// maintenanceRetry is when clients should ask again for an app in maintenance.
const maintenanceRetry = "60"

const maintenancePage = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>Down for maintenance</title>
<body style="font-family: system-ui, sans-serif; margin: 20vh 1em; text-align: center">
<h1>Down for maintenance</h1>
<p>This site will be back soon. Please try again in a few minutes.</p>
`

// tag gives a request an id, unless it has one. It returns the value of the header.
func tag(r *http.Request) []string {
	id := r.Header[fact.RequestID]
	if len(id) != 1 || id[0] == "" || len(id[0]) > maxRequestID ||
		strings.ContainsFunc(id[0], func(c rune) bool { return c <= ' ' || c > '~' }) {
		var raw [8]byte
		binary.BigEndian.PutUint64(raw[:], rand.Uint64()) //nolint:gosec // an id is no secret
		id = []string{hex.EncodeToString(raw[:])}
		r.Header[fact.RequestID] = id
	}
	return id
}

// admit returns an error unless the rules of a route let a request through to an instance.
func (to *route) admit(r *http.Request, now time.Time) error {
	if to.maintenance {
		return errMaintenance
	}
	if to.limiter != nil {
		if wait := to.limiter.take(addrOf(r.RemoteAddr), now); wait > 0 {
			return &limitedError{wait}
		}
	}
	return nil
}

// addOwnHeaders applies the headers of the route, and adds the id of the request.
func (w *response) addOwnHeaders() {
	h := w.ResponseWriter.Header()
	if w.id != nil && h[fact.RequestID] == nil {
		h[fact.RequestID] = w.id
	}
	if w.cookie != "" {
		h["Set-Cookie"] = append(slices.Clip(h["Set-Cookie"]), w.cookie)
	}
	delete(h, errorHeader)
	if w.failure != "" {
		h.Set(errorHeader, w.failure)
	}
	if w.tellShown {
		h.Set(shownHeader, w.shown)
	}
	for name, value := range w.rules {
		switch {
		case w.ours && (name == "Cache-Control" || name == "Content-Type"): // they describe the app's responses
		case value == "":
			h[name] = nil // this also keeps the server from adding its own
		default:
			h[name] = []string{value}
		}
	}
	pagecookie.Protect(h)
}

// requestID returns the id of the request, or "" if another node has received it.
func (w *response) requestID() string { return strings.Join(w.id, "") }
