package wasmhttp

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"runtime/debug"
	"strings"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
	"github.com/wasmatrix/wasmatrix/sdk/go/internal/served"
)

// Handle sets the handler for the guest's HTTP requests. Call it in an init function, because main
// doesn't run in a guest that is built with -buildmode=c-shared.
//
// Each request gets a fresh guest in the state that init functions have left. That takes
// microseconds, or milliseconds if they use random numbers, the time or files, or print something.
// The guest ends when the handler returns or panics, or when the client is gone. With --http-reuse,
// a guest answers one request after another, and its goroutines run only while it does.
//
// A handler can accept a WebSocket with [http.Hijacker], as the usual libraries do. Its guest then
// lasts until the handler has returned and the connection is closed.
func Handle(h http.Handler) { served.Handler = h }

var _ = handle // the host calls it

// handle answers one request.
//
//go:wasmexport wasmatrix_http_handle
func handle() {
	if served.Handler == nil {
		panic("wasmhttp: there is no handler; call wasmhttp.Handle in an init function")
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	b := &body{trailer: http.Header{}}
	r, err := receive(ctx, b)
	if err != nil {
		panic(err)
	}
	w := &response{header: http.Header{}, body: b, request: r}
	w.buffer = bufio.NewWriter(begin{w})
	defer failIfPanicking() // Go can't print its own stack trace here
	served.Handler.ServeHTTP(w, r)
	if w.hijacked != nil {
		cancel()
		w.hijacked.wait()
		return
	}
	w.Flush()
	list := w.list(true)
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	if len(list) > 0 {
		if _, err := abi.Called(abi.ResponseTrailers(abi.Data(list))); err != nil {
			panic(err) // a trailer is invalid
		}
	}
	b.over = true
}

// failIfPanicking ends the guest if the handler panics.
func failIfPanicking() {
	p := recover()
	if p == nil {
		return
	}
	if p != http.ErrAbortHandler { //nolint:errorlint // net/http compares it like this
		fmt.Fprintf(os.Stderr, "panic: %v\n\n%s", p, debug.Stack())
	}
	os.Exit(2) //nolint:forbidigo // a guest has no other way to fail
}

// receive returns the request with a body.
func receive(ctx context.Context, b *body) (*http.Request, error) {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	if _, err := abi.Called(abi.RequestHead()); err != nil {
		return nil, err
	}
	length := abi.ResultNumber()
	head := abi.Items(abi.Result()) // method, URL, host, client address, then names and values
	r := (&http.Request{
		Method: string(head[0]), RequestURI: string(head[1]), Host: string(head[2]), RemoteAddr: string(head[3]),
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Header: http.Header{}, ContentLength: length, Body: http.NoBody,
		Trailer: b.trailer,
	}).WithContext(ctx)
	for fields := head[4:]; len(fields) >= 2; fields = fields[2:] {
		r.Header.Add(string(fields[0]), string(fields[1]))
	}
	if r.Method == http.MethodGet && r.Header["Sec-Websocket-Key"] != nil { // the node removes these from all requests
		r.Header["Connection"], r.Header["Upgrade"] = []string{"Upgrade"}, []string{"websocket"}
	}
	if length != 0 {
		r.Body = io.NopCloser(b)
	}
	if first, _, _ := strings.Cut(r.Header.Get("X-Forwarded-Proto"), ","); strings.EqualFold(strings.TrimSpace(first), "https") {
		r.TLS = &tls.ConnectionState{HandshakeComplete: true} // as in net/http/cgi
	}
	var err error
	r.URL, err = url.ParseRequestURI(r.RequestURI)
	return r, err
}

// body reads the request's body, and writes that of the response.
type body struct {
	trailer http.Header // of the request; set at the end of its body

	over bool // guarded by abi.Calling, as the host may have another request then
}

var errOver = errors.New("wasmhttp: the handler has returned")

// Read implements [io.Reader].
func (b *body) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	if b.over {
		return 0, errOver
	}
	n, err := abi.Called(abi.RequestRead(abi.Data(p)))
	if err != nil || n > 0 {
		return int(n), err
	}
	if _, err := abi.Called(abi.RequestTrailers()); err != nil {
		return 0, err
	}
	clear(b.trailer)
	for fields := abi.Items(abi.Result()); len(fields) >= 2; fields = fields[2:] {
		b.trailer.Add(string(fields[0]), string(fields[1]))
	}
	return 0, io.EOF
}

// Write implements [io.Writer].
func (b *body) Write(p []byte) (int, error) {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	if b.over {
		return 0, errOver
	}
	if _, err := abi.Called(abi.ResponseWrite(abi.Data(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}

// response sends the answer to a request.
type response struct {
	header http.Header
	status int             // 0 before WriteHeader
	fields []byte          // the header, until it is sent
	typed  bool            // the header needs no guess of the body's type
	begun  bool            // the header is sent
	later  map[string]bool // the trailers that the header announces
	buffer *bufio.Writer
	body   *body

	request   *http.Request
	switching bool      // the handler has written status 101
	hijacked  *hijacked // nil unless the handler has taken the connection
}

var _ http.Flusher = (*response)(nil)

// Header implements [http.ResponseWriter].
func (w *response) Header() http.Header { return w.header }

// EnableFullDuplex implements that function of [http.ResponseController]. It is always enabled.
func (w *response) EnableFullDuplex() error { return nil }

// CloseNotify implements http.CloseNotifier, which frameworks such as gin require for streams. The
// channel never receives, since the guest ends when the client is gone.
func (w *response) CloseNotify() <-chan bool { return nil }

// WriteHeader implements [http.ResponseWriter]. It ignores informational statuses, which don't end
// the response.
func (w *response) WriteHeader(status int) {
	w.switching = w.switching || status == http.StatusSwitchingProtocols
	if w.status != 0 || status >= 100 && status < 200 || w.hijacked != nil {
		return
	}
	w.status, w.later = status, map[string]bool{}
	for _, names := range w.header["Trailer"] {
		for name := range strings.SplitSeq(names, ",") {
			w.later[http.CanonicalHeaderKey(strings.TrimSpace(name))] = true
		}
	}
	w.fields = w.list(false)
	_, w.typed = w.header["Content-Type"]
	w.typed = w.typed || w.header.Get("Content-Encoding") != "" || status == http.StatusNoContent || status == http.StatusNotModified
	if w.typed {
		w.begin(nil)
	}
}

// begin sends the header before the first part of the body, which tells its type.
func (w *response) begin(part []byte) {
	if w.begun {
		return
	}
	w.begun = true
	if !w.typed && len(part) > 0 {
		w.fields = abi.AppendItem(abi.AppendItem(w.fields, "Content-Type"), http.DetectContentType(part))
	}
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	at, size := abi.Data(w.fields)
	if _, err := abi.Called(abi.ResponseBegin(int32(w.status), at, size)); err != nil {
		panic(err) // the status or the header is invalid
	}
	w.fields = nil
}

// begin is the writer behind the buffer.
type begin struct{ *response }

// Write implements [io.Writer].
func (b begin) Write(p []byte) (int, error) {
	b.begin(p)
	return b.body.Write(p)
}

// list returns the header or the trailers, which are marked in the same ways as in net/http.
func (w *response) list(trailers bool) (list []byte) {
	for key, values := range w.header {
		name, marked := strings.CutPrefix(key, http.TrailerPrefix)
		if (marked || w.later[key]) != trailers {
			continue
		}
		for _, value := range values {
			list = abi.AppendItem(abi.AppendItem(list, name), value)
		}
	}
	return list
}

// Write implements [http.ResponseWriter].
func (w *response) Write(p []byte) (int, error) {
	if w.hijacked != nil {
		return 0, http.ErrHijacked
	}
	w.WriteHeader(http.StatusOK) // unless there is a status
	if w.status == http.StatusNoContent || w.status == http.StatusNotModified {
		return 0, http.ErrBodyNotAllowed
	}
	return w.buffer.Write(p)
}

// Flush implements [http.Flusher].
func (w *response) Flush() {
	if w.hijacked != nil {
		return
	}
	w.WriteHeader(http.StatusOK) // unless there is a status
	_ = w.buffer.Flush()         // later writes return the error
	w.begin(nil)                 // if there is no body yet
}
