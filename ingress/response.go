package ingress

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/logging/logbook"
)

const (
	// stall is how long a client may pause while it sends a body or receives a response.
	stall = time.Minute
	// perByte is how long a client may take for a byte of a body on average, until the response
	// begins.
	perByte = time.Second / 500
	// neverBlocks is how much of a response fits into the server's buffer, in bytes.
	neverBlocks = 2 << 10
)

// response writes a guest's response to the client. It removes what guests must not set, and sends
// each part soon.
type response struct {
	http.ResponseWriter

	request *http.Request
	server  *Server
	upgrade upgrade
	control http.ResponseController
	status  int   // the one that the client gets
	written int64 // bytes of the body
	ours    bool  // the guest did not answer
	// The instance that was asked last; for statistics.
	instanceID string
	log        *logbook.Source
	begun      bool
	redirect   string      // what another guest shall answer, or ""
	redirects  int         // how often that has happened
	silent     bool        // the response has no body
	ask        func()      // asks another node for the body of the request; may be nil
	header     http.Header // until the response begins; nil for that of ResponseWriter

	preview, cookie string // see FromPreview

	// Only the node that has received the request sets these two.
	id    []string          // the header with the id of the request
	rules map[string]string // the headers of the route

	hides     bool   // the URL may contain secrets
	shown     string // the URL without them, or ""; see shownHeader
	tellShown bool   // to the node that has passed the request on

	bodyRead     atomic.Bool // up to its end
	bodyTooLarge atomic.Bool
	writeStopped atomic.Bool
	sending      atomic.Bool // the guest's response
	interrupted  atomic.Bool // writes were stopped while the client was waiting

	mu       sync.Mutex  // held while the client's connection is written
	waiting  bool        // a part of the response waits for the flusher
	extended time.Time   // when the deadline for writes was last extended
	unwatch  func() bool // stops watching for the client to go away
	closed   bool
	flushed  bool  // the client has the beginning of the response
	sent     int64 // of written, what was flushed

	reading  sync.Mutex // held while the body is read from the connection
	deadline sync.Mutex // held while deadlines are set, and guards ended
	ended    bool       // the connection may have another request
	// readStopped is set when the guest must not read more of the body. It is guarded by deadline.
	readStopped bool

	none struct { // the body of a request without one
		body

		reader bytes.Reader
	}
}

func (s *Server) newResponse(w http.ResponseWriter, r *http.Request) *response {
	response := &response{
		ResponseWriter: w, request: r, server: s, control: *http.NewResponseController(w), status: http.StatusOK,
	}
	response.bodyRead.Store(r.ContentLength == 0)
	return response
}

// fail answers instead of a guest.
func (w *response) fail(err error) {
	clear(w.Header())
	status, text := statusOf(err)
	if status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests {
		w.Header().Set("Retry-After", retryAfter(err))
	}
	w.ours = true
	w.writeStopped.Store(false)
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if errors.Is(err, errManyClients) { // an idle connection would take the place of another app
		w.Header().Set("Connection", "close")
	}
	if errors.Is(err, errMaintenance) {
		text = maintenancePage
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("Retry-After", maintenanceRetry)
	}
	w.WriteHeader(status)
	_, _ = io.WriteString(w, text+"\n") //nolint:gosec,nolintlint // plain text, or our own page; the client may be gone
}

// Header implements [http.ResponseWriter].
func (w *response) Header() http.Header {
	if w.header != nil {
		return w.header
	}
	return w.ResponseWriter.Header()
}

// WriteHeader implements [http.ResponseWriter].
func (w *response) WriteHeader(status int) {
	if w.begun {
		return
	}
	if w.ask != nil {
		w.ask() // afterwards, that is impossible
	}
	maps.Copy(w.ResponseWriter.Header(), w.header)
	w.header = nil
	w.begun, w.status = true, status
	w.silent = status == http.StatusNoContent || status == http.StatusNotModified
	removeHop(w.Header())
	w.addOwnHeaders()
	if !w.bodyRead.Load() && w.request.ProtoMajor == 1 {
		w.Header().Set("Connection", "close") // the rest of the body must not pass for the next request
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.extendLocked()
	w.ResponseWriter.WriteHeader(status)
	if _, typed := w.Header()["Content-Type"]; typed { // otherwise the server guesses it from the body
		w.flushSoonLocked() // the body may begin much later
	}
}

// Write implements [http.ResponseWriter].
func (w *response) Write(p []byte) (int, error) {
	if !w.begun {
		w.WriteHeader(http.StatusOK)
	}
	if w.silent {
		return len(p), nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.request.Context().Err(); err != nil {
		return 0, err
	}
	w.sending.Store(true)
	w.extendLocked()
	if w.writeStopped.Load() {
		return 0, errStopped
	}
	if w.unwatch == nil && w.written+int64(len(p)) > neverBlocks {
		w.unwatch = context.AfterFunc(w.request.Context(), func() {
			_ = w.SetWriteDeadline(time.Unix(1, 0)) // it never fails for a connection
		})
	}
	n, err := w.ResponseWriter.Write(p)
	if w.request.Method != http.MethodHead {
		w.written += int64(n)
	}
	w.flushSoonLocked()
	return n, err
}

// extendLocked lets the client pause for another stall. Setting the deadline for each write would
// take longer than most writes.
func (w *response) extendLocked() {
	if now := time.Now(); now.Sub(w.extended) > time.Second {
		w.extended = now
		_ = w.control.SetWriteDeadline(now.Add(stall)) // every connection has deadlines
	}
}

func (w *response) flushSoonLocked() {
	if !w.waiting {
		w.waiting = true
		w.server.flusher.add(w)
	}
}

func (w *response) flush() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waiting = false
	if !w.closed {
		w.flushLocked()
	}
}

func (w *response) flushLocked() {
	if w.control.Flush() == nil { // otherwise the next write returns the error
		w.flushed, w.sent = true, w.written
	}
}

// close must be called before the handler returns. A guest may go on, but it can't read more of a
// long body.
func (w *response) close() {
	if w.upgrade.conn != nil {
		w.awaitEnd()
		return
	}
	w.deadline.Lock()
	w.ended = true
	w.deadline.Unlock()
	if !w.reading.TryLock() {
		_ = w.control.SetReadDeadline(time.Unix(1, 0)) // ends the pending read
		w.reading.Lock()
	}
	w.reading.Unlock()
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.writeStopped.Load() {
		w.extendLocked() // the server still has to write the end of the response
	}
	if trailers := takeTrailers(w.Header()); len(trailers) > 0 {
		w.flushLocked() // or else the server may set Content-Length, which rules out trailers
		for name, values := range trailers {
			if httpguts.ValidTrailerHeader(name) {
				w.Header()[http.TrailerPrefix+name] = values
			}
		}
	}
	w.closed = true
	if w.waiting {
		w.server.flusher.remove(w)
	}
	if w.unwatch != nil {
		w.unwatch()
	}
}

// takeTrailers removes the trailers from the header of a response, where [http.TrailerPrefix] marks
// them.
func takeTrailers(h http.Header) http.Header {
	taken := http.Header{}
	for key, values := range h {
		if name, found := strings.CutPrefix(key, http.TrailerPrefix); found {
			taken[name] = values
			delete(h, key)
		}
	}
	return taken
}

// readLater returns a copy of a request whose body is read while the response is written. The
// server keeps the original. Its body tells the server not to close the connection at once if the
// guest has not read everything, because the client would lose the response.
func (w *response) readLater(r *http.Request, from *body) (*http.Request, error) {
	if w.request.ProtoMajor == 1 {
		if err := w.control.EnableFullDuplex(); err != nil {
			return nil, err
		}
	}
	r = r.WithContext(r.Context())
	r.Body = from
	return r, nil
}

// SetWriteDeadline ends pending and later writes of the guest. [http.ResponseController] calls it.
func (w *response) SetWriteDeadline(at time.Time) error {
	w.deadline.Lock()
	defer w.deadline.Unlock()
	w.writeStopped.Store(true)
	if w.request.Context().Err() == nil {
		w.interrupted.Store(true)
	}
	if w.sending.Load() && !w.ended {
		return w.control.SetWriteDeadline(at)
	}
	return nil // the error message still has to be written
}

// stopReading ends pending and later reads of the body.
func (w *response) stopReading() {
	if w.bodyRead.Load() { // the server waits for the end of the connection, which would end the request
		return
	}
	w.deadline.Lock()
	defer w.deadline.Unlock()
	w.readStopped = true
	if !w.ended {
		_ = w.control.SetReadDeadline(time.Unix(1, 0)) // every connection has deadlines
	}
}

// mayRead reports whether the body may be read, and lets the client pause for a time.
func (w *response) mayRead(pause time.Duration) bool {
	w.deadline.Lock()
	defer w.deadline.Unlock()
	if w.ended || w.readStopped {
		return false
	}
	_ = w.control.SetReadDeadline(time.Now().Add(pause)) // every connection has deadlines
	return true
}

// body is the body of a request. If the client stalls, reading fails.
type body struct {
	from     io.Reader
	short    *bytes.Reader // the whole body, if it is short
	response *response
	behind   time.Duration // how far the client is behind the slowest rate
}

var errStopped = errors.New("the request was interrupted")

// Read implements [io.Reader].
func (b *body) Read(p []byte) (int, error) {
	if b.short != nil {
		return b.short.Read(p)
	}
	b.response.reading.Lock()
	defer b.response.reading.Unlock()
	if b.response.sending.Load() { // both sides may stream, with little to say
		b.behind = 0
	}
	began := time.Now()
	if !b.response.mayRead(stall - b.behind) {
		return 0, errStopped
	}
	n, err := b.from.Read(p)
	if b.behind += time.Since(began); b.behind >= stall && errors.Is(err, os.ErrDeadlineExceeded) {
		err = fact.ErrSlowClient
	}
	b.behind = max(0, b.behind-time.Duration(n)*perByte)
	if err != nil {
		b.response.bodyRead.Store(errors.Is(err, io.EOF))
		b.response.bodyTooLarge.Store(errors.Is(bodyError(err), errTooLarge))
		// The server now waits for the end of the connection, which may take longer.
		_ = b.response.control.SetReadDeadline(time.Time{})
	}
	return n, err //nolint:wrapcheck // io.Reader
}

// Close implements [io.Closer]. It ends pending reads.
func (b *body) Close() error {
	if b.short == nil {
		b.response.stopReading()
	}
	return nil
}
