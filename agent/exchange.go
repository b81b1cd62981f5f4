package agent

import (
	"bytes"
	"cmp"
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/budget"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/websocket"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/live"
	"github.com/wasmatrix/wasmatrix/store/blob/links"
)

// exchange is an HTTP request that a guest is answering, and its response.
type exchange struct {
	http.ResponseWriter

	request        *http.Request
	upload         *upload // its body; nil for a short one
	among          *requests
	claim          *budget.Claim // nil while the request waits
	stdout, stderr wholeLines
	timing         timing
	status         atomic.Int32 // of the response, once it has begun

	ctx      context.Context //nolint:containedctx // ends when the guest must end
	cancel   context.CancelCauseFunc
	unwatch  func() bool                   // stops waiting for the client to leave; may be nil
	guest    atomic.Pointer[wasm.Instance] // nil until it runs
	outlasts atomic.Bool                   // see OutlastClient
	answered atomic.Bool                   // the response has begun
	streams  atomic.Bool                   // it is an event stream of a process
	signaled atomic.Bool                   // its process has got SIGTERM meanwhile
	began    time.Time                     // when it did; set before answered

	blobStatus int // of a response that names a blob, and is held back; otherwise 0

	lane *lane // runs a guest that may go on after its response, or nil
	// A guest that goes on while its response is sent sets these fields.
	send  func() error  // returns when the response has ended
	ended chan struct{} // closed when the guest has ended, after err is set
	err   error         // why the request has failed, according to the guest's end

	// These fields are guarded by requests.mu.
	started time.Time   // when the time limit began; zero while the request waits
	left    bool        // the response has ended, so its connection may have another request
	last    *time.Timer // ends the guest if it goes on for too long after that; may be nil

	departed time.Time // when the client of a process has left, or zero; guarded likewise

	webSocket *websocket.Conn // nil unless the guest has accepted one
}

func newExchange(w http.ResponseWriter, request *http.Request, r *requests) *exchange {
	id := request.Header.Get(fact.RequestID)
	x := &exchange{
		ResponseWriter: w, request: request, among: r, timing: timing{out: r.out, id: id, began: time.Now()},
		stdout: wholeLines{to: writer{r.out, streamStdout, id}}, stderr: wholeLines{to: writer{r.out, streamStderr, id}},
	}
	if request.ContentLength < 0 || request.ContentLength > shortUpload {
		x.upload = &upload{ReadCloser: request.Body, of: x, began: time.Now()}
		x.request = new(*request)
		x.request.Body = x.upload
	}
	ctx := request.Context() // ends with the response
	mayOutlast := r.goesOn || r.pooled && !x.isCheck()
	if mayOutlast || r.process != nil && !x.isCheck() { // see abandon and Outlast
		ctx = context.WithoutCancel(ctx)
	}
	x.ctx, x.cancel = context.WithCancelCause(ctx)
	if mayOutlast {
		x.unwatch = context.AfterFunc(request.Context(), x.abandon)
	}
	return x
}

// abandon ends the guest of a client that has left. A guest that has finished its response may go
// on, as the client can't know when that was.
func (x *exchange) abandon() {
	switch guest := x.guest.Load(); {
	case guest != nil && guest.Answered():
	case x.outlasts.Load():
		last := time.AfterFunc(x.among.after, func() { x.cancel(context.Cause(x.request.Context())) })
		context.AfterFunc(x.ctx, func() { last.Stop() })
	default:
		x.cancel(context.Cause(x.request.Context()))
	}
}

// OutlastClient lets a guest go on if its client leaves, as a script would after its response.
// Scripts call it when they listen for that.
func (x *exchange) OutlastClient() { x.outlasts.Store(true) }

// Outlast implements [live.Visitor].
func (x *exchange) Outlast(wait func() bool) {
	x.among.mu.Lock()
	x.departed = time.Now()
	x.among.mu.Unlock()
	if wait() {
		x.cancel(context.Cause(x.request.Context()))
	}
}

// Inform implements [live.Visitor].
func (x *exchange) Inform(status int, header http.Header) {
	if to, ok := x.ResponseWriter.(informer); ok {
		to.Inform(status, header)
	}
}

// HasOtherCopies implements [live.Choosy].
func (x *exchange) HasOtherCopies() bool {
	w, ok := x.ResponseWriter.(live.Choosy)
	return ok && w.HasOtherCopies()
}

// CanGoElsewhere implements [live.Choosy].
func (x *exchange) CanGoElsewhere() bool {
	w, ok := x.ResponseWriter.(live.Choosy)
	return ok && w.CanGoElsewhere()
}

// informer is a response that can have others before it.
type informer interface {
	Inform(status int, header http.Header)
}

// over returns why the guest should end before it has finished its response, or nil.
func (x *exchange) over() error {
	return cmp.Or(context.Cause(x.ctx), context.Cause(x.request.Context())) // abandon may be late
}

// detach lets the goroutine that has received the request send the response, while the guest goes
// on. The guest calls it on its lane.
func (x *exchange) detach(send func() error) {
	x.send, x.ended = send, make(chan struct{})
	x.lane.leave()
}

// remark writes what has happened to the request into the instance's log.
func (x *exchange) remark(what string) {
	x.among.out.remarkFor(x.stderr.to.request, "%s %s: %s", x.request.Method, x.among.out.shownPath(x.request), what)
}

// WriteHeader implements [http.ResponseWriter].
func (x *exchange) WriteHeader(status int) {
	if x.Header()[links.Header] != nil {
		x.blobStatus = status
		return
	}
	if !x.answered.Load() {
		x.began = time.Now()
		x.answered.Store(true)
	}
	x.status.Store(int32(status))
	x.ResponseWriter.WriteHeader(status)
	if x.among.process != nil && fact.IsEventStream(x.Header()) {
		if x.streams.Store(true); !x.among.isOpen() {
			x.cancel(errStreamEnds)
		}
	}
}

// Write implements [http.ResponseWriter].
func (x *exchange) Write(p []byte) (int, error) {
	if x.blobStatus != 0 {
		return len(p), nil
	}
	return x.ResponseWriter.Write(p) //nolint:wrapcheck // io.Writer
}

// SetWriteDeadline ends the writes of a script that has failed. [http.ResponseController] calls it.
func (x *exchange) SetWriteDeadline(at time.Time) error {
	return http.NewResponseController(x.ResponseWriter).SetWriteDeadline(at) //nolint:wrapcheck // it stands for that writer
}

// Redirect implements [wasm.Redirector].
func (x *exchange) Redirect(target string) bool {
	to, ok := x.ResponseWriter.(wasm.Redirector)
	return ok && to.Redirect(target)
}

// Responding implements [budget.Guest].
func (x *exchange) Responding() (since time.Time, ok bool) {
	if x.upload != nil && x.upload.overtime.Load() {
		return x.upload.began, true
	}
	if !x.answered.Load() {
		return time.Time{}, false
	}
	return x.began, true
}

// End implements [budget.Guest].
func (x *exchange) End(cause error) { x.among.interrupt(x, cause) }

// interruptLocked ends the guest, which may be waiting for its client.
func (x *exchange) interruptLocked(cause error) {
	if x.webSocket != nil {
		x.webSocket.End(closingFor(cause)) // before the guest's end closes it
	}
	x.cancel(cause)
	if x.left || x.webSocket != nil {
		return
	}
	_ = x.request.Body.Close()                                                         // ends pending reads
	_ = http.NewResponseController(x.ResponseWriter).SetWriteDeadline(time.Unix(1, 0)) // ends pending writes
}

// wholeLines passes on whole lines, because the guests of an instance share its output.
type wholeLines struct {
	to   writer
	held []byte
}

// Write implements [io.Writer].
func (l *wholeLines) Write(p []byte) (int, error) {
	if note, ok := bytes.CutPrefix(p, []byte("wasmatrix: note: ")); ok && len(p) < longestHeld { // each guest of a pool has it
		l.to.out.remarkOnce("%s", bytes.TrimSpace(note))
		return len(p), nil
	}
	l.held = append(l.held, p...)
	n := len(l.held)
	for n > 0 && l.held[n-1] != '\n' {
		n--
	}
	if n == 0 && len(l.held) > longestHeld {
		l.held, n = append(l.held, '\n'), len(l.held)+1
	}
	if n == 0 {
		return len(p), nil
	}
	_, err := l.to.Write(l.held[:n])
	l.held = append(l.held[:0], l.held[n:]...)
	return len(p), err
}

// close passes on an incomplete line.
func (l *wholeLines) close() {
	if len(l.held) > 0 {
		_, _ = l.to.Write(append(l.held, '\n')) // never fails
	}
}

// longestHeld is how much of an incomplete line is held back, in bytes.
const longestHeld = 4 << 10
