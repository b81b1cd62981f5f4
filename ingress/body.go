package ingress

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"net/http"
	"os"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/wasmatrix/wasmatrix/fact"
)

// perByte is how long a client may take for a byte of a body on average, until the response begins.
const perByte = time.Second / 500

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

// readOnDemand is like readLater, for a body whose sender waits for status 100. It gets that status
// when the guest reads.
func (w *response) readOnDemand(r *http.Request, from io.Reader) (*http.Request, error) {
	w.header = http.Header{} // the guest may change it meanwhile
	return w.readLater(r, &body{from: asked{from, w}, response: w})
}

// asked is a body that is sent on request.
type asked struct {
	io.Reader

	response *response
}

// Read implements [io.Reader].
func (a asked) Read(p []byte) (int, error) {
	a.response.ask()
	return a.Reader.Read(p) //nolint:wrapcheck // io.Reader
}

// ask sends status 100, unless that has happened or the response has begun. The server's own status
// 100 could mingle with early hints.
func (w *response) ask() {
	w.asking.Do(func() {
		w.watchWrites(func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.ResponseWriter.WriteHeader(http.StatusContinue)
		})
	})
}

// wantsBody reports whether the guest may still read the body.
func (w *response) wantsBody() bool {
	w.deadline.Lock()
	defer w.deadline.Unlock()
	return !w.readStopped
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
	if !b.response.mayRead(maxPause - b.behind) {
		return 0, errStopped
	}
	n, err := b.from.Read(p)
	if b.behind += time.Since(began); b.behind >= maxPause && errors.Is(err, os.ErrDeadlineExceeded) {
		err = fact.ErrSlowClient
	}
	b.behind = max(0, b.behind-time.Duration(n)*perByte)
	if errors.Is(err, io.EOF) {
		maps.DeleteFunc(b.response.request.Trailer, func(name string, _ []string) bool { return !mayTrail(name) })
	}
	if err != nil {
		b.response.bodyRead.Store(errors.Is(err, io.EOF))
		_, tooLarge := errors.AsType[*http.MaxBytesError](err)
		b.response.bodyTooLarge.Store(tooLarge)
	}
	// The server now waits for the end of the connection, which may take longer. With HTTP/2, the
	// deadline would also pass while the guest pauses.
	if err != nil || b.response.request.ProtoMajor > 1 {
		_ = b.response.control.SetReadDeadline(time.Time{})
	}
	return n, err //nolint:wrapcheck // io.Reader
}

// mayTrail reports whether guests get a trailer. Some servers add trailers to the headers.
func mayTrail(name string) bool {
	return httpguts.ValidTrailerHeader(name) && !isOfNodes(name) && !describesClient(plainName(name))
}

// Close implements [io.Closer]. It ends pending reads.
func (b *body) Close() error {
	if b.short == nil {
		b.response.stopReading()
	}
	return nil
}
