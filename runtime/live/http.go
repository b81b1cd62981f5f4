package live

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net"
	"net/http"
	"net/http/httputil"
	"slices"
	"strings"
	"sync"
)

const (
	maxIdle = 256     // connections that wait for the next request of their client
	maxHead = 1 << 20 // bytes of a response
	// shortBody is the size up to which the ingress can repeat the body of a request.
	shortBody = 64 << 10
)

// ErrUnseen means that the guest has read nothing of a request, so that it can be sent again.
var ErrUnseen = errors.New("the process has not taken the request")

// Response is the response to a client, whose connection can become a WebSocket.
type Response interface {
	http.ResponseWriter
	// Accept sends status 101 with the header, and returns the frames.
	Accept() (io.ReadWriteCloser, error)
}

// client is a connection for the requests from one IP address, which the guest sees as its peer.
// [http.Transport] would need two goroutines for each, and can't tell what the guest has read.
type client struct {
	*Conn

	ip      string
	limited io.LimitedReader
	reader  *bufio.Reader
}

// Serve passes a request to the guest in HTTP/1.1, and its response to w. If ctx ends, the guest
// sees a client that leaves.
func (g *Guest) Serve(ctx context.Context, w Response, r *http.Request) error {
	long := r.ContentLength < 0 || r.ContentLength > shortBody
	head := headOf(r)
	if !long && r.ContentLength > 0 {
		if _, err := io.CopyN(head, r.Body, r.ContentLength); err != nil {
			return fmt.Errorf("read the request: %w", err)
		}
	}
	ip, _, _ := net.SplitHostPort(r.RemoteAddr) // without a port, all are alike
	if !long {
		if c := g.takeIdle(ip); c != nil {
			if err := c.serve(ctx, w, r, head.Bytes(), false); !errors.Is(err, ErrUnseen) {
				return err
			}
		}
	}
	conn, err := g.dial(r.RemoteAddr)
	if err != nil {
		return ErrUnseen
	}
	c := &client{Conn: conn, ip: ip, limited: io.LimitedReader{R: conn}}
	c.reader = bufio.NewReaderSize(&c.limited, 1<<10)
	return c.serve(ctx, w, r, head.Bytes(), long)
}

var ownHeaders = map[string]bool{"Host": true, "Content-Length": true, "Transfer-Encoding": true, "Expect": true}

func headOf(r *http.Request) *bytes.Buffer {
	head := bytes.NewBuffer(make([]byte, 0, 512))
	head.WriteString(r.Method + " " + targetOf(r) + " HTTP/1.1\r\nHost: " + r.Host + "\r\n")
	_ = r.Header.WriteSubset(head, ownHeaders) // a buffer takes everything
	switch {
	case r.ContentLength < 0:
		head.WriteString("Transfer-Encoding: chunked\r\n")
	case r.ContentLength > 0 || r.Header["Content-Length"] != nil:
		fmt.Fprintf(head, "Content-Length: %d\r\n", r.ContentLength)
	}
	if r.Header["Sec-Websocket-Key"] != nil && r.Header["Upgrade"] == nil { // the ingress has removed these two
		head.WriteString("Connection: Upgrade\r\nUpgrade: websocket\r\n")
	}
	head.WriteString("\r\n")
	return head
}

// targetOf returns the path and the query as the client has sent them. For a path with a character
// such as |, package url would escape that one, and turn %2F into a slash.
func targetOf(r *http.Request) string {
	if raw := r.URL.RawPath; raw != "" && strings.HasPrefix(r.RequestURI, raw) && !strings.Contains(r.RequestURI, " ") {
		return delimiters.Replace(raw) + r.RequestURI[len(raw):]
	}
	return r.URL.RequestURI()
}

// delimiters escapes what routes take for a part of a name, but some servers for its end. To these,
// /admin#/../public would be a path of another route.
var delimiters = strings.NewReplacer("#", "%23", `\`, "%5C")

func (c *client) serve(ctx context.Context, w Response, r *http.Request, head []byte, long bool) error {
	stop, reusable := context.AfterFunc(ctx, c.Close), false
	var sending sync.WaitGroup
	defer func() {
		if stop() && reusable {
			c.guest.putIdle(c)
			return
		}
		if c.Close(); long {
			_ = r.Body.Close() // ends a pending read
			sending.Wait()
		}
	}()
	before, out := c.progress(), c.outputFor(ctx, r)
	if _, err := c.Write(head); err == nil && long {
		sending.Go(func() { c.sendBody(r) })
	}
	resp, err := c.readHead(r) //nolint:bodyclose // Close would read all of it
	switch {
	case err != nil && !long && ctx.Err() == nil && c.progress() == before:
		return ErrUnseen
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("it has closed the connection without a response")
	case err != nil:
		return fmt.Errorf("read its response: %w", err)
	}
	if err := out.pass(); err != nil {
		return fmt.Errorf("its response is withheld: %w", err)
	}
	maps.Copy(w.Header(), resp.Header)
	if resp.StatusCode == http.StatusSwitchingProtocols {
		return c.relay(w, out)
	}
	err = respond(w, resp, out.bodyOf(resp))
	reusable = err == nil && !long && !resp.Close && c.reader.Buffered() == 0
	return err
}

// sendBody sends a long body. The guest may answer and close before its end.
func (c *client) sendBody(r *http.Request) {
	var err error
	if r.ContentLength > 0 {
		_, err = io.CopyN(c, r.Body, r.ContentLength)
	} else {
		chunks := httputil.NewChunkedWriter(c)
		if _, err = io.Copy(chunks, r.Body); err == nil {
			if err = cmp.Or(chunks.Close(), r.Trailer.Write(c)); err == nil {
				_, err = io.WriteString(c, "\r\n")
			}
		}
	}
	if err != nil && !errors.Is(err, ErrClosed) {
		c.Close() // the guest must not take a part for the whole
	}
}

// readHead returns the next response that isn't only informational.
func (c *client) readHead(r *http.Request) (*http.Response, error) {
	c.limited.N = maxHead
	for {
		resp, err := http.ReadResponse(c.reader, r)
		if err != nil || resp.StatusCode >= http.StatusOK || resp.StatusCode == http.StatusSwitchingProtocols {
			c.limited.N = math.MaxInt64
			return resp, err
		}
	}
}

var buffers = sync.Pool{New: func() any { return new([16 << 10]byte) }}

func respond(w http.ResponseWriter, resp *http.Response, body io.Reader) error {
	w.Header()["Content-Type"] = resp.Header["Content-Type"] // also if it is nil, so that none is guessed
	w.WriteHeader(resp.StatusCode)
	buffer, _ := buffers.Get().(*[16 << 10]byte)
	defer buffers.Put(buffer)
	if _, err := io.CopyBuffer(w, body, buffer[:]); err != nil {
		return fmt.Errorf("pass on its response: %w", err)
	}
	for name, values := range resp.Trailer {
		w.Header()[http.TrailerPrefix+name] = values
	}
	return nil
}

// relay passes the bytes of a WebSocket or another protocol on. Either side may end at any time.
func (c *client) relay(w Response, out *output) error {
	frames, err := w.Accept()
	if err != nil {
		return err
	}
	var receiving sync.WaitGroup
	defer receiving.Wait()
	receiving.Go(func() {
		defer c.Close()
		_, _ = io.CopyBuffer(c, frames, make([]byte, lastBytes))
		c.drain()
	})
	var withheld error
	for b, err := c.reader.Peek(c.reader.Buffered()); err == nil; b, err = c.next(window) {
		if withheld = out.pass(); withheld != nil {
			break
		}
		if _, err := frames.Write(b); err != nil {
			break
		}
	}
	c.Close()
	return errors.Join(withheld, frames.Close())
}

// takeIdle returns a connection that the client at an address has used before, or nil.
func (g *Guest) takeIdle(ip string) *client {
	g.mu.Lock()
	defer g.mu.Unlock()
	for n, c := range slices.Backward(g.idle) {
		if c.ip != ip {
			continue
		}
		if g.idle = slices.Delete(g.idle, n, n+1); !c.shut && len(c.out)+len(c.in) == 0 {
			return c
		}
		c.closeLocked()
	}
	return nil
}

func (g *Guest) putIdle(c *client) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.idle) == maxIdle {
		g.idle[0].closeLocked()
		g.idle = slices.Delete(g.idle, 0, 1)
	}
	g.idle = append(g.idle, c)
}
