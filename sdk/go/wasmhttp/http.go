package wasmhttp

import (
	"cmp"
	"errors"
	"io"
	"maps"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

// Transport makes the requests of a capability, at most 16 at once. The provider checks each host
// against the grant. A Host header that differs from the URL needs a permission, too, unless the
// grant names the server by its IP address.
type Transport struct{ Capability string }

// Client returns an HTTP client for a capability. It respects deadlines, but notices a canceled
// context only between reads and writes.
func Client(capability string) *http.Client {
	return &http.Client{Transport: Transport{Capability: capability}}
}

var _ http.RoundTripper = Transport{}

// chunk is the most bytes of a request body in one call.
const chunk = 32 << 10

// RoundTrip makes one request. It streams both bodies.
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	x, err := t.open(r)
	if err == nil && r.Body != nil {
		err = x.write(r)
	}
	var resp *http.Response
	if err == nil {
		resp, err = x.send()
	}
	if r.Body != nil {
		_ = r.Body.Close() // required by RoundTripper
	}
	if err != nil {
		_ = x.Close() // return the first error
		return nil, err
	}
	resp.Request = r
	return resp, nil
}

// exchange is an open request.
type exchange struct {
	request int32
	ended   bool
	trailer http.Header     // of the response; set at the end of its body
	cancel  <-chan struct{} // of the request's context
	why     func() error
}

func (t Transport) open(r *http.Request) (*exchange, error) {
	x := &exchange{trailer: http.Header{}, cancel: r.Context().Done(), why: r.Context().Err}
	header := list(r.Header)
	if len(r.Trailer) > 0 {
		header = abi.AppendItem(abi.AppendItem(header, "Trailer"), strings.Join(slices.Sorted(maps.Keys(r.Trailer)), ", "))
	}
	if r.Host != "" && r.Host != r.URL.Host {
		header = abi.AppendItem(abi.AppendItem(header, "Host"), r.Host)
	}
	length := r.ContentLength
	switch {
	case r.Body == nil || r.Body == http.NoBody:
		length = 0
	case length == 0:
		length = -1
	}
	var limit int64
	if deadline, ok := r.Context().Deadline(); ok && abi.Await == nil {
		limit = max(1, abi.Milliseconds(time.Until(deadline)))
	}
	method := r.Method
	if method == "" {
		method = http.MethodGet
	}
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	at, size := abi.Data(header)
	var err error
	if x.request, err = abi.Called(abi.HTTPOpen(t.Capability, method, r.URL.String(), at, size, length, limit)); err != nil {
		return x, err
	}
	_, err = abi.Called(abi.HTTPOptions(x.request, 0, 0, 0, 0)) // http.Client follows redirects itself
	return x, err
}

// list encodes a header.
func list(h http.Header) (all []byte) {
	for _, name := range slices.Sorted(maps.Keys(h)) {
		for _, value := range h[name] {
			all = abi.AppendItem(abi.AppendItem(all, name), value)
		}
	}
	return all
}

func (x *exchange) write(r *http.Request) error {
	part := make([]byte, chunk)
	for {
		n, err := r.Body.Read(part)
		if n > 0 {
			abi.Calling.Lock()
			at, size := abi.Data(part[:n])
			taken, failed := x.called(abi.HTTPWrite(x.request, at, size))
			abi.Calling.Unlock()
			if failed != nil {
				return failed
			}
			if int(taken) < n { // the server doesn't want the rest; its response says why
				return nil
			}
		}
		switch {
		case errors.Is(err, io.EOF):
			return x.writeTrailers(r)
		case err != nil:
			return err
		}
		if err := x.canceled(); err != nil {
			return err
		}
	}
}

func (x *exchange) writeTrailers(r *http.Request) error {
	trailers := list(r.Trailer)
	if len(trailers) == 0 || r.ContentLength > 0 {
		return nil
	}
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	at, size := abi.Data(trailers)
	_, err := abi.Called(abi.HTTPWriteTrailers(x.request, at, size))
	return err
}

func (x *exchange) send() (*http.Response, error) {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	status, err := x.called(abi.HTTPSend(x.request))
	if err != nil {
		return nil, err
	}
	code := int(status)
	resp := &http.Response{
		Status: strconv.Itoa(code) + " " + http.StatusText(code), StatusCode: code,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: http.Header{}, Trailer: x.trailer, Body: x, ContentLength: -1,
	}
	for fields := abi.Items(abi.Result()); len(fields) >= 2; fields = fields[2:] {
		resp.Header.Add(string(fields[0]), string(fields[1]))
	}
	if n, err := strconv.ParseInt(resp.Header.Get("Content-Length"), 10, 64); err == nil {
		resp.ContentLength = n
	}
	return resp, nil
}

// called is like abi.Called. In a process, the request's context interrupts the call.
func (x *exchange) called(value int32) (int32, error) {
	n, err := abi.Called(abi.Finished(value, x.cancel, nil))
	if err != nil && value == abi.Pending {
		err = cmp.Or(x.canceled(), err)
	}
	return n, err
}

func (x *exchange) canceled() error {
	select {
	case <-x.cancel:
		return x.why()
	default:
		return nil
	}
}

// Read reads the response's body.
func (x *exchange) Read(p []byte) (int, error) {
	if err := x.canceled(); err != nil {
		return 0, err
	}
	if len(p) == 0 {
		return 0, nil
	}
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	at, size := abi.Data(p)
	n, err := x.called(abi.HTTPRead(x.request, at, size))
	runtime.KeepAlive(p) // a process gets the bytes after the call
	if err != nil || n > 0 {
		return int(n), err
	}
	if _, err := abi.Called(abi.HTTPReadTrailers(x.request)); err != nil {
		return 0, err
	}
	clear(x.trailer)
	for fields := abi.Items(abi.Result()); len(fields) >= 2; fields = fields[2:] {
		x.trailer.Add(string(fields[0]), string(fields[1]))
	}
	return 0, io.EOF
}

// Close ends the request.
func (x *exchange) Close() error {
	if x.ended {
		return nil
	}
	x.ended = true
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	_, err := abi.Called(abi.HTTPClose(x.request))
	return err
}
