package ingress

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/pagecookie"
	"github.com/wasmatrix/wasmatrix/logging/logbook"
)

const (
	// neverBlocks is how much of a response fits into the server's buffer, in bytes.
	neverBlocks = 2 << 10
	// piece is how many bytes of a response are written at once. Each piece is a sign of progress.
	piece = 32 << 10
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
	header     http.Header // until the response begins; nil for that of ResponseWriter

	maxBody  int64         // of the request, in bytes
	patience time.Duration // how long the client may take nothing
	process  bool          // a process answers, and this node has received the request
	failure  string        // the value of errorHeader, or ""
	asking   sync.Once     // sends status 100
	mustAsk  bool          // another node sends the body only after status 100

	preview, cookie string // see FromPreview

	// Only the node of a process with copies sets these two; see copies.go.
	otherCopies []*target // those that have not been tried
	isBusy      func(instanceID string) bool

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
	pieces       atomic.Uint64

	mu      sync.Mutex  // held while the client's connection is written
	waiting bool        // a part of the response waits for the flusher
	unwatch func() bool // stops watching for the client to go away
	closed  bool
	flushed bool  // the client has the beginning of the response
	sent    int64 // of written, what was flushed

	reading  sync.Mutex // held while the body is read from the connection
	deadline sync.Mutex // held while deadlines are set, and guards ended
	ended    bool       // the guest has lost the connection
	released bool       // the connection may have another request; guarded by deadline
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
		patience: maxPause, maxBody: fact.DefaultMaxBody,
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

// Inform sends a response that comes before the real one, such as early hints.
func (w *response) Inform(status int, header http.Header) {
	if w.begun || !w.request.ProtoAtLeast(1, 1) {
		return
	}
	if w.request.ProtoMajor > 1 && !w.bodyRead.Load() {
		w.ask() // the client may be waiting for that, and afterwards the server wouldn't send it
	}
	removeHop(header)
	pagecookie.Protect(header)
	w.watchWrites(func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		sent := w.ResponseWriter.Header()
		later := maps.Clone(sent)
		clear(sent)
		maps.Copy(sent, header)
		w.ResponseWriter.WriteHeader(status)
		clear(sent)
		maps.Copy(sent, later)
	})
}

// WriteHeader implements [http.ResponseWriter].
func (w *response) WriteHeader(status int) {
	if w.begun {
		return
	}
	if w.mustAsk && w.wantsBody() {
		w.ask()
	}
	w.asking.Do(func() {}) // afterwards, that is impossible
	maps.Copy(w.ResponseWriter.Header(), w.header)
	w.header = nil
	w.begun, w.status = true, status
	w.silent = status == http.StatusNoContent || status == http.StatusNotModified
	announced := w.Header()["Trailer"]
	removeHop(w.Header())
	if announced != nil {
		w.Header()["Trailer"] = announced
	}
	w.addOwnHeaders()
	if !w.bodyRead.Load() && w.request.ProtoMajor == 1 {
		w.Header().Set("Connection", "close") // the rest of the body must not pass for the next request
	}
	w.mu.Lock()
	defer w.mu.Unlock()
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
	for written := 0; ; {
		n, err := w.writePiece(p[written:min(len(p), written+piece)])
		if written += n; err != nil || written == len(p) {
			return written, err
		}
	}
}

func (w *response) writePiece(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.request.Context().Err(); err != nil && !w.mayStillListen() {
		return 0, err
	}
	w.sending.Store(true)
	if w.writeStopped.Load() {
		return 0, errStopped
	}
	if w.unwatch == nil && !w.process && w.written+int64(len(p)) > neverBlocks {
		w.unwatch = context.AfterFunc(w.request.Context(), func() {
			_ = w.SetWriteDeadline(time.Unix(1, 0)) // it never fails for a connection
		})
	}
	w.flushSoonLocked() // if this write blocks, the flush watches it
	n, err := w.ResponseWriter.Write(p)
	if w.request.Method != http.MethodHead {
		w.written += int64(n)
	}
	w.pieces.Add(1)
	return n, err
}

// mayStillListen reports whether a client whose request has ended gets the response anyway. It may
// have closed only its own side of the connection. A process decides itself what that means.
func (w *response) mayStillListen() bool {
	return w.process && w.request.ProtoMajor == 1 && w.request.Context().Value(http.ServerContextKey) != nil
}

func (w *response) flushSoonLocked() {
	if !w.waiting {
		w.waiting = true
		w.server.flusher.add(w)
	}
}

func (w *response) flush() {
	w.watchWrites(func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.waiting = false
		if !w.closed {
			w.flushLocked()
		}
	})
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
	if !w.bodyRead.Load() && w.request.ProtoMajor == 1 { // the server waits for the rest before it closes
		_ = w.control.SetReadDeadline(time.Now().Add(headTime)) // every connection has deadlines
	}
	w.reading.Unlock()
	w.writeEnd()
	w.deadline.Lock()
	defer w.deadline.Unlock()
	w.released = true
}

// writeEnd prepares the end of the response, which the server writes after the handler.
func (w *response) writeEnd() {
	w.mu.Lock()
	defer w.mu.Unlock()
	trailers := takeTrailers(w.Header())
	// Without a flush, the server may set Content-Length, which rules out trailers. And after a long
	// response, the buffers of a slow client are full.
	if trailers != nil || w.written > 2*piece {
		w.watchWrites(w.flushLocked)
	}
	if !w.writeStopped.Load() {
		_ = w.control.SetWriteDeadline(time.Now().Add(w.patience)) // every connection has deadlines
	}
	for _, list := range w.Header()["Trailer"] { // the server would repeat headers of these names
		for name := range strings.SplitSeq(list, ",") {
			w.Header().Del(strings.TrimSpace(name))
		}
	}
	for name, values := range trailers {
		if httpguts.ValidTrailerHeader(name) {
			w.Header()[http.TrailerPrefix+name] = values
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
// them. It returns nil if there are none.
func takeTrailers(h http.Header) (taken http.Header) {
	for key, values := range h {
		if name, found := strings.CutPrefix(key, http.TrailerPrefix); found {
			if taken == nil {
				taken = http.Header{}
			}
			taken[name] = values
			delete(h, key)
		}
	}
	return taken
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
