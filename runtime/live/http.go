package live

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/wasmatrix/wasmatrix/fact"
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

// Visitor is a [Response] to a real client.
type Visitor interface {
	// Inform sends a response that comes before the real one.
	Inform(status int, header http.Header)
	// Outlast is called when the client has left. It calls wait, and ends the context of Serve if
	// that reports true.
	Outlast(wait func() bool)
}

// client is a connection for the requests from one IP address, which the guest sees as its peer.
// [http.Transport] would need two goroutines for each, and can't tell what the guest has read.
type client struct {
	*Conn

	ip      string
	limited io.LimitedReader
	reader  *bufio.Reader

	visitor      Visitor // of the current request; may be nil
	abort, leave func()  // Close and depart, so that requests needn't allocate them
}

// Serve passes a request to the guest in HTTP/1.1, and its response to w. If ctx ends, the
// connection breaks. If w is a [Visitor] and only the request's context ends, the guest gets all
// that its client has sent, and then the end of the stream.
func (g *Guest) Serve(ctx context.Context, w Response, r *http.Request) error {
	long := r.ContentLength < 0 || r.ContentLength > shortBody || expectsContinue(r)
	head := headOf(r)
	if !long && r.ContentLength > 0 {
		if _, err := io.CopyN(head, r.Body, r.ContentLength); err != nil {
			return fmt.Errorf("read the request: %w", err)
		}
	}
	ip, _, _ := net.SplitHostPort(r.RemoteAddr) // without a port, all are alike
	p := purposeOf(ctx, r)
	if !long && (p != forWebSocket || g.Memory == nil) { // an idle connection may be a spare one
		if c := g.takeIdle(ip); c != nil {
			if err := c.serve(ctx, w, r, head.Bytes(), false); !errors.Is(err, ErrUnseen) {
				return err
			}
		}
	}
	conn, err := g.dial(r.RemoteAddr, p)
	if err != nil {
		return err
	}
	c := &client{Conn: conn, ip: ip, limited: io.LimitedReader{R: conn}}
	c.reader, c.abort, c.leave = bufio.NewReaderSize(&c.limited, 1<<10), c.Close, c.depart
	return c.serve(ctx, w, r, head.Bytes(), long)
}

func purposeOf(ctx context.Context, r *http.Request) purpose {
	switch {
	case isCheck(ctx):
		return forCheck
	case r.Header["Sec-Websocket-Key"] != nil:
		return forWebSocket
	}
	return forRequests
}

var ownHeaders = map[string]bool{"Host": true, "Content-Length": true, "Transfer-Encoding": true, "Expect": true, "Trailer": true}

func headOf(r *http.Request) *bytes.Buffer {
	head := bytes.NewBuffer(make([]byte, 0, 512))
	for _, part := range [...]string{r.Method, " ", targetOf(r), " HTTP/1.1\r\nHost: ", r.Host, "\r\n"} {
		head.WriteString(part)
	}
	_ = r.Header.WriteSubset(head, ownHeaders) // a buffer takes everything
	switch {
	case r.ContentLength < 0:
		framing := http.Header{"Transfer-Encoding": {"chunked"}}
		fact.AnnounceTrailers(framing, r.Trailer)
		_ = framing.Write(head) // likewise
	case r.ContentLength > 0 || r.Header["Content-Length"] != nil:
		fmt.Fprintf(head, "Content-Length: %d\r\n", r.ContentLength)
	}
	if expectsContinue(r) {
		head.WriteString("Expect: 100-continue\r\n")
	}
	if r.Header["Sec-Websocket-Key"] != nil && r.Header["Upgrade"] == nil { // the ingress has removed these two
		head.WriteString("Connection: Upgrade\r\nUpgrade: websocket\r\n")
	}
	head.WriteString("\r\n")
	return head
}

// targetOf returns the path and the query as the client has sent them.
func targetOf(r *http.Request) string {
	target := r.URL.RequestURI()
	if sent := fact.SentPath(r.URL); sent != "" {
		target = delimiters.Replace(sent) + strings.TrimPrefix(target, r.URL.EscapedPath())
	}
	return strings.ReplaceAll(target, " ", "%20") // only HTTP/2 can carry a space
}

// delimiters escapes what routes take for a part of a name, but some servers for its end. To these,
// /admin#/../public would be a path of another route.
var delimiters = strings.NewReplacer("#", "%23", `\`, "%5C")

func (c *client) serve(ctx context.Context, w Response, r *http.Request, head []byte, long bool) error {
	before, out := c.progress(), c.outputFor(ctx, r)
	var up *upload // nil for a short body
	if _, err := c.Write(head); err == nil && long {
		up = c.beginUpload(r)
	}
	intact, stayed, reusable := context.AfterFunc(ctx, c.abort), func() bool { return true }, false
	if c.visitor, _ = w.(Visitor); c.visitor != nil && !out.check {
		stayed = context.AfterFunc(r.Context(), c.leave)
	}
	defer func() {
		if r.Context().Err() != nil {
			c.deliverRest()
		}
		isIntact, hasStayed := intact(), stayed()
		if isIntact && hasStayed && reusable {
			c.visitor = nil
			c.guest.putIdle(c)
			return
		}
		c.Close()
		up.end()
	}()
	if choosy, ok := w.(Choosy); ok && choosy.HasOtherCopies() {
		defer c.watchUnread(before, choosy, !long)()
	}
	resp, err := c.readHead(r, out, up) //nolint:bodyclose // Close would read all of it
	switch {
	case err != nil && !long && ctx.Err() == nil && c.withdraw(before, nil):
		return c.whyUnseen()
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("it has closed the connection without a response")
	case err != nil:
		return fmt.Errorf("read its response: %w", err)
	}
	up.answered(resp.StatusCode)
	body := c.holdEnd(resp, out.bodyOf(resp))
	if err := out.pass(message); err != nil {
		return fmt.Errorf("its response is withheld: %w", err)
	}
	maps.Copy(w.Header(), resp.Header)
	if resp.StatusCode == http.StatusSwitchingProtocols {
		return c.relay(w, out)
	}
	err = respond(w, resp, body)
	reusable = err == nil && !long && !resp.Close && c.reader.Buffered() == 0
	return err
}

// readHead returns the next response that isn't only informational, and passes the others on.
func (c *client) readHead(r *http.Request, out *output, up *upload) (*http.Response, error) {
	c.limited.N = maxHead
	for {
		resp, err := http.ReadResponse(c.reader, r)
		switch {
		case err != nil || resp.StatusCode >= http.StatusOK || resp.StatusCode == http.StatusSwitchingProtocols:
			c.limited.N = math.MaxInt64
			return resp, err
		case resp.StatusCode == http.StatusContinue:
			up.start()
		case c.visitor != nil && resp.StatusCode > http.StatusContinue:
			if err := out.pass(message); err != nil {
				return nil, err
			}
			c.visitor.Inform(resp.StatusCode, resp.Header)
		}
	}
}

var buffers = sync.Pool{New: func() any { return new([16 << 10]byte) }}

func respond(w http.ResponseWriter, resp *http.Response, body io.Reader) error {
	w.Header()["Content-Type"] = resp.Header["Content-Type"] // also if it is nil, so that none is guessed
	fact.AnnounceTrailers(w.Header(), resp.Trailer)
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
	out.reads = false // a frame may answer a message that has changed something
	var withheld error
	for b, err := c.reader.Peek(c.reader.Buffered()); err == nil; b, err = c.next(window) {
		if withheld = out.pass(message); withheld != nil {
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
		if c.ip != ip || c.server != g.serverLocked() && slices.Contains(g.servers, c.server) {
			continue
		}
		g.idle = slices.Delete(g.idle, n, n+1)
		if !c.shut && len(c.out)+len(c.in) == 0 && c.server == g.serverLocked() && c.Port == g.choice.Port {
			g.next++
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
		g.closeOldestLocked()
	}
	g.idle = append(g.idle, c)
}

// closeOldestLocked closes the connection that has been idle for longest.
func (g *Guest) closeOldestLocked() {
	g.idle[0].closeLocked()
	g.idle = slices.Delete(g.idle, 0, 1)
}
