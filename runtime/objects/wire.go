package objects

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/websocket"
)

// Between nodes, a call is an HTTP request. Its body, like that of the response, has the value and
// then the stream. The header fact.CallHeader has the rest, in the form of a URL's query. Status
// 102 says that the call is delivered, and 101 that the reply has a socket.

// The keys of that header.
const (
	sizeKey, streamKey            = "size", "stream"
	databaseKey, nameKey          = "database", "name"
	failureKey, valueKey, openKey = "failure", "value", "upgrade"
)

func (m Message) envelope() url.Values {
	e := url.Values{sizeKey: {strconv.Itoa(len(m.Value))}}
	if m.Stream != nil {
		e.Set(streamKey, "1")
	}
	return e
}

// readMessage reads the value from a body. The stream, if there is one, is the rest of that.
func readMessage(e url.Values, body io.ReadCloser) (m Message, _ error) {
	size, err := strconv.Atoi(e.Get(sizeKey))
	if err != nil || size < 0 || size > MaxValue {
		return m, errors.New("the other side doesn't speak the protocol of calls: upgrade its node")
	}
	value := make([]byte, size)
	if _, err := io.ReadFull(body, value); err != nil {
		return m, fmt.Errorf("the message is incomplete: %w", err)
	}
	if m.Value = string(value); e.Has(streamKey) {
		m.Stream = body
	}
	return m, nil
}

// sender passes a call to the ingress.
type sender func(fact.Call, *http.Request) (*http.Response, error)

// exchange makes a call over the network. It ends with ctx until its reply has come, and at any
// time with line.
func (h *Host) exchange(ctx, line context.Context, c *Call, send sender) (Message, error) {
	leave, err := h.takePlace(ctx, c)
	if err != nil {
		return Message{}, err
	}
	line = retry.WithGate(line, func(context.Context) error { return retry.Pass(ctx) }) // the ingress retries, too
	line, cancel := context.WithCancel(line)
	defer context.AfterFunc(ctx, cancel)()
	var connected atomic.Bool
	delivered := make(chan struct{})
	acknowledge := sync.OnceFunc(func() { close(delivered); c.Delivered() })
	call, r := c.request(httptrace.WithClientTrace(line, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
		Got1xxResponse: func(status int, _ textproto.MIMEHeader) error {
			if status == http.StatusProcessing {
				acknowledge()
			}
			return nil
		},
	}), delivered)
	var m Message
	resp, err := send(call, r) //nolint:bodyclose // it ends with line
	if err == nil {
		m, err = readReply(line, cancel, resp)
	}
	if err == nil && c.Stream != nil {
		context.AfterFunc(line, c.Discard)
	}
	if m.Stream != nil {
		context.AfterFunc(line, leave)
	} else if leave(); m.Socket == nil {
		cancel()
	}
	switch {
	case err == nil || failureOf(err) != "" || c.Database == "":
		return m, err
	case !connected.Load():
		return m, Errorf(elsewhere, "%s", err)
	}
	return m, Errorf(Retryable, "the connection to the Durable Object was lost: %s", err)
}

// handshakeKey is valid for all WebSockets between nodes, as no cache is between them.
const handshakeKey = "AAAAAAAAAAAAAAAAAAAAAA=="

// request returns a call as a request. Its stream stays untouched until the call is delivered.
func (c *Call) request(ctx context.Context, delivered <-chan struct{}) (fact.Call, *http.Request) {
	call, e := c.Call, c.envelope()
	if e.Set(databaseKey, c.Database); c.Name != nil {
		e.Set(nameKey, *c.Name)
	}
	var body io.Reader = strings.NewReader(c.Value)
	if c.Stream != nil {
		body = io.MultiReader(body, pause{delivered, ctx.Done()}, c.Stream)
	}
	r, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://internal/", body) // the method and the URL are valid
	if c.AddTo(r); c.Upgrade {
		e.Set(openKey, "1")
		r.Header.Set(websocket.KeyHeader, handshakeKey)
		r.Header.Set(websocket.VersionHeader, websocket.Version)
	}
	call.Envelope = e.Encode()
	return call, r
}

// pause is an empty reader that waits.
type pause struct{ until, canceled <-chan struct{} }

// Read implements [io.Reader].
func (p pause) Read([]byte) (int, error) {
	select {
	case <-p.until:
		return 0, io.EOF
	case <-p.canceled:
		return 0, context.Canceled
	}
}

func readReply(line context.Context, cancel func(), resp *http.Response) (Message, error) {
	context.AfterFunc(line, func() { _ = resp.Body.Close() }) // errors of reading matter
	e, _ := url.ParseQuery(resp.Header.Get(fact.CallHeader))  // readMessage notices what is missing
	if conn, ok := resp.Body.(io.ReadWriter); ok && resp.StatusCode == http.StatusSwitchingProtocols {
		return Message{Value: e.Get(valueKey), Socket: &connection{conn: canceling{conn, conn, cancel}, dialed: true}}, nil
	}
	m, err := readMessage(e, canceling{Reader: resp.Body, cancel: cancel})
	if err == nil && e.Has(failureKey) {
		return Message{}, &Error{Failure(e.Get(failureKey)), m.Value}
	}
	return m, err
}

// canceling is a stream that ends with its request.
type canceling struct {
	io.Reader
	io.Writer

	cancel func()
}

// Close implements [io.Closer].
func (c canceling) Close() error {
	c.cancel()
	return nil
}

// Response is the response of the ingress to another node.
type Response interface {
	http.ResponseWriter
	// Acknowledge sends status 102.
	Acknowledge()
	Upgrade() (*websocket.Conn, error)
}

// Serve lets a function answer the call in a request. It returns an error if the response is
// incomplete.
func Serve(w Response, r *http.Request, deliver func(context.Context, *Call) (Message, error)) error {
	c, err := readCall(r)
	if err != nil {
		return err
	}
	c.Delivered = w.Acknowledge
	m, err := deliver(r.Context(), c)
	if m.Socket != nil {
		w.Header().Set(fact.CallHeader, url.Values{valueKey: {m.Value}}.Encode())
		conn, refused := w.Upgrade()
		if refused == nil {
			Join(Connected(conn), m.Socket)
			return nil
		}
		m.Discard()
		err = Errorf(Overloaded, "%s", refused)
	}
	if err != nil {
		c.Discard()
		m = Message{Value: err.Error()}
	}
	e := m.envelope()
	if err != nil {
		e.Set(failureKey, string(failureOf(err)))
	}
	return writeReply(r.Context(), w, e, m)
}

func readCall(r *http.Request) (*Call, error) {
	e, _ := url.ParseQuery(r.Header.Get(fact.CallHeader)) // readMessage notices what is missing
	m, err := readMessage(e, r.Body)
	if err != nil {
		return nil, err
	}
	c := &Call{Message: m, Cause: fact.CauseOf(r), Database: e.Get(databaseKey)}
	if c.Caller, c.Upgrade = r.Header.Get(fact.CallerHeader), e.Has(openKey); e.Has(nameKey) {
		c.Name = new(e.Get(nameKey))
	}
	if m.Stream != nil { // closing the body itself would end the response, too
		from, to := io.Pipe()
		c.Stream = from
		go func() { // it ends with the request, or when the guest closes the stream
			_, err := io.Copy(to, r.Body)
			to.CloseWithError(err)
		}()
	}
	return c, nil
}

func writeReply(ctx context.Context, w Response, e url.Values, m Message) error {
	defer m.Discard()
	w.Header().Set(fact.CallHeader, e.Encode())
	if w.Header().Set("Content-Type", "application/octet-stream"); m.Stream == nil {
		w.Header().Set("Content-Length", e.Get(sizeKey))
	}
	_, err := io.WriteString(w, m.Value)
	if err == nil && m.Stream != nil {
		defer context.AfterFunc(ctx, m.Discard)()
		_, err = io.Copy(w, m.Stream)
	}
	return err
}
