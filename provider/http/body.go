package httpclient

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/net/http/httpguts"

	"github.com/wasmatrix/wasmatrix/capability"
)

// upload is a request body, which may be sent again after a redirect.
type upload struct {
	length int64 // -1 if unknown
	most   int64
	once   io.Reader        // if it can be read only once
	again  func() io.Reader // otherwise, returns a reader from its beginning

	trailer  http.Header // filled from trailers at the end of the body; nil for none
	trailers func() []capability.HTTPField

	mu sync.Mutex // guards err: the transport reads bodies while it waits for responses

	err error // from reading the body
}

// newUpload returns nil if there is no body. most is 0 if there is no limit.
func newUpload(r *capability.HTTPRequest, most int64) (*upload, error) {
	most = cmp.Or(most, math.MaxInt64)
	switch {
	case r.Body == nil && r.Length > 0:
		return nil, sizeErrorf("the length is %d bytes, but there is no body", r.Length)
	case r.Length < -1:
		return nil, sizeErrorf("invalid body length %d", r.Length)
	case r.Body == nil, r.Length == 0:
		return nil, nil
	case r.Length > most:
		return nil, tooLong(r.Length, most)
	}
	u := &upload{length: r.Length, most: most, once: r.Body}
	if r.Trailers != nil && r.Length < 0 { // HTTP/1.1 has trailers only with chunks
		u.trailer, u.trailers = http.Header{}, r.Trailers
	}
	var left int
	switch whole := r.Body.(type) {
	case *bytes.Reader:
		left, u.again = whole.Len(), func() io.Reader { again := *whole; return &again }
	case *strings.Reader:
		left, u.again = whole.Len(), func() io.Reader { again := *whole; return &again }
	default:
		return u, nil
	}
	switch {
	case r.Length >= 0 && int64(left) != r.Length:
		return nil, sizeErrorf("expected a body of %d bytes, got %d", r.Length, left)
	case int64(left) > most:
		return nil, tooLong(int64(left), most)
	}
	u.length = int64(left)
	return u, nil
}

func sizeErrorf(format string, args ...any) *capability.Error {
	return capability.Errorf(capability.InvalidRequest, format, args...).Because(capability.RequestBodySize)
}

func tooLong(size, most int64) *capability.Error {
	return capability.Errorf(capability.Exhausted, "the body has %d bytes; the limit is %d (max_body)", size, most).
		Because(capability.RequestBodySize)
}

// announced checks the header Content-Length. If the length was unknown, the header sets it.
func (u *upload) announced(value string) error {
	n, err := strconv.ParseInt(value, 10, 64)
	switch {
	case err != nil || n < 0:
		return sizeErrorf("invalid header Content-Length %.20q", value)
	case u == nil && n > 0:
		return sizeErrorf("header Content-Length is %d, but there is no body", n)
	case u == nil:
		return nil
	case u.length < 0 && n > u.most:
		return tooLong(n, u.most)
	case u.length < 0:
		u.length, u.trailer, u.trailers = n, nil, nil
	case u.length != n:
		return sizeErrorf("header Content-Length is %d, but the body has %d bytes", n, u.length)
	}
	return nil
}

// announceTrailers takes the value of the header Trailer, which net/http writes itself. Some
// servers ignore trailers that are not announced.
func (u *upload) announceTrailers(names string) {
	if u == nil || u.trailer == nil {
		return
	}
	for name := range strings.SplitSeq(names, ",") {
		if name = strings.TrimSpace(name); httpguts.ValidTrailerHeader(name) {
			u.trailer[http.CanonicalHeaderKey(name)] = nil
		}
	}
}

func (u *upload) get() (io.ReadCloser, error) { return u.reader(nil), nil }

func (u *upload) reader(wait *patience) io.ReadCloser {
	if u.again != nil {
		return io.NopCloser(u.again()) // net/http sends these types together with the header
	}
	return &uploadReader{of: u, r: u.once, wait: wait}
}

func (u *upload) fail(err error) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.err == nil {
		u.err = err
	}
	return err
}

// failure returns the error that prevented sending the body, if any.
func (u *upload) failure() error {
	if u == nil {
		return nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.err
}

// uploadReader reads the body once and checks its length.
type uploadReader struct {
	of   *upload
	r    io.Reader
	wait *patience
	read int64
}

func (b *uploadReader) Read(p []byte) (int, error) {
	b.wait.rest(answering) // the guest may take its time
	n, err := b.r.Read(p)
	b.wait.wait(answering)
	b.read += int64(n)
	switch {
	case b.read > b.of.most:
		return n, b.of.fail(capability.Errorf(
			capability.Exhausted, "the request body exceeds the limit of %d bytes (max_body)", b.of.most,
		).Because(capability.RequestBodySize))
	case b.of.length >= 0 && (b.read > b.of.length || errors.Is(err, io.EOF) && b.read < b.of.length):
		return n, b.of.fail(sizeErrorf("expected a body of %d bytes, got %d", b.of.length, b.read))
	case err != nil && !errors.Is(err, io.EOF):
		return n, b.of.fail(capability.FromError(err))
	case err != nil && b.of.trailers != nil:
		for _, f := range b.of.trailers() {
			b.of.trailer.Add(f.Name, f.Value)
		}
	}
	return n, err
}

func (b *uploadReader) Close() error { return nil }

// download is the body of a response.
type download struct {
	from   io.ReadCloser
	most   int64 // 0 for no limit
	read   int64
	host   string
	wait   *patience
	failed func(error) error
	closed atomic.Bool // may be set during a Read
	err    error       // of the last Read
}

// Read implements [io.Reader].
func (d *download) Read(p []byte) (int, error) {
	if d.closed.Load() {
		return 0, capability.Errorf(capability.Interrupted, "the response is closed")
	}
	if d.err != nil || len(p) == 0 {
		return 0, d.err
	}
	left := int64(math.MaxInt64)
	if d.most > 0 {
		left = d.most - d.read
	}
	if int64(len(p)) > left {
		p = p[:left+1] // one more byte, to detect a body that is too long
	}
	d.wait.wait(reading)
	n, err := d.from.Read(p)
	d.wait.rest(reading)
	if int64(n) > left {
		d.read = d.most
		d.err = capability.Errorf(
			capability.Exhausted, "the response body of %s exceeds the limit of %d bytes (max_body)", d.host, d.most,
		).Because(capability.ResponseBodySize)
		return int(left), d.err
	}
	d.read += int64(n)
	switch {
	case errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF):
		d.err = io.EOF
	case err != nil:
		d.err = d.failed(err)
	}
	return n, d.err
}

// Close ends the exchange without reading the rest.
func (d *download) Close() error {
	d.closed.Store(true)
	d.wait.end()
	return d.from.Close()
}
