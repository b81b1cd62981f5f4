package ingress

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/genproto/googleapis/rpc/status"
	grpcstatus "google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Nodes pass requests on with HTTP/1.1, as gRPC takes longer. The header aboutRequest has what the
// request itself doesn't tell: the instance, the path of the route, the client's address, its
// protocol and the host. The calls of guests add the caller's id and name, and an envelope.
const aboutRequest = "Wasmatrix-Request"

// longBody marks requests whose body the node must ask for with status 100. It does so when a guest
// takes the request. Until then, another instance can get it. The usual header Expect doesn't work
// here: with it, package net/http can't send a response while it waits for the body.
const longBody = "Wasmatrix-Long-Body"

// notAnswered is the status of a response that has an error in the header errorHeader, and not a
// guest's answer. Guests can't set that header. The error is a google.rpc.Status in Base64.
const (
	notAnswered = 999
	errorHeader = "Wasmatrix-Error"
)

const (
	// nodeConns limits the requests of an app that are passed on to a node at the same time. Each
	// needs a connection, and package rpc limits those from an address.
	nodeConns = 1024
	// callConns is the same for the calls of objects and entrypoints.
	callConns = 768
	// nodeSilence is how long a node may take to acknowledge a request, before it counts as lost.
	nodeSilence = 5 * time.Second
	// guestPause replaces nodeSilence where a guest may pause while it reads.
	guestPause = time.Minute
	// lossCheck is how often a long request checks that its node is still there.
	lossCheck = time.Second
	// After a move, an agent gives the requests of a process 10 seconds to finish, and others 30.
	// These limits apply if that agent is sick, and so may hang.
	afterProcessMove, afterMove = 12 * time.Second, 35 * time.Second
	// nodeConnIdle is how long a connection is kept for further requests.
	nodeConnIdle = 30 * time.Second
	// copied is how many bytes of a response are read at once.
	copied = 32 << 10
)

var (
	// errUnsent means that a request did not reach another node.
	errUnsent = errors.New("the request was not sent")
	// errLost means that a node was lost with a request, which a guest may have seen.
	errLost = errors.New("the node of the instance was lost")
)

// forward lets an instance on another node answer a request.
func (s *Server) forward(to *target, w *response, r *http.Request) error {
	node, p := s.peerOf(to), &passage{w: w, process: to.process}
	ctx := r.Context()
	if to.process {
		ctx = context.WithoutCancel(ctx) // see awaitDeparture
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(lossCheck, func() {
		if to.process {
			defer context.AfterFunc(r.Context(), func() {
				p.awaitDeparture(ctx)
				cancel()
			})()
		}
		node.check() // after a broken link, the transport would try each idle connection in turn
		s.awaitLoss(ctx, to)
		cancel()
	}).Stop()
	if err := node.confirm(ctx, isHarmless(r)); err != nil {
		return err
	}
	leave, err := takeConn(&s.shares.requests, to, to.app)
	if err != nil {
		return err
	}
	defer leave()
	out, over := passOn(to, r), node.short
	if w.redirects > 0 {
		out.Header.Set(redirectsHeader, strconv.Itoa(w.redirects))
	}
	if w.awaitsShown() {
		out.Header.Set(shownHeader, "1")
	}
	if w.upgrade.asked {
		out.Header.Set(upgradeHeader, "websocket")
	}
	if p.long, _ = out.Body.(*lentBody); p.long != nil {
		defer func() {
			cancel()
			p.long.takeBack(w)
		}()
	}
	if w.upgrade.wanted() || p.long != nil {
		over = node.long
	}
	resp, err := p.send(ctx, over, out)
	switch {
	case errors.Is(err, errUnsent) || rpc.CodeOf(err) == rpc.ResourceExhausted:
		return err
	case err != nil:
		return fmt.Errorf("%w: %w", errLost, err)
	}
	defer func() { _ = resp.Body.Close() }() // errors of reading matter
	node.noteAnswer()
	w.takeShown(resp.Header)
	if resp.StatusCode == notAnswered && resp.Header[errorHeader] != nil {
		return readError(resp.Header.Get(errorHeader))
	}
	if resp.StatusCode == http.StatusSwitchingProtocols {
		defer context.AfterFunc(ctx, func() { _ = resp.Body.Close() })() // the transport has let go of it
		leave()
		return relay(w, resp, p.link)
	}
	maps.Copy(w.Header(), resp.Header)
	if resp.Header["Content-Type"] == nil {
		w.Header()["Content-Type"] = nil // the other node has decided that
	}
	fact.AnnounceTrailers(w.Header(), resp.Trailer)
	w.WriteHeader(resp.StatusCode)
	buffer := buffers.Get().(*[copied]byte) //nolint:forcetypeassert // it holds nothing else
	defer buffers.Put(buffer)
	if _, err := io.CopyBuffer(p, resp.Body, buffer[:]); err != nil {
		return fmt.Errorf("%w: %w", errLost, err)
	}
	for name, values := range resp.Trailer {
		w.Header()[http.TrailerPrefix+name] = values
	}
	return nil
}

// awaitLoss returns when ctx ends, or when an instance won't answer: its node is dead and no route
// leads there, or it has left a sick node some time ago. The kernel of a frozen node keeps its
// connections open, and a node with a hanging disk even stays alive.
func (s *Server) awaitLoss(ctx context.Context, to *target) {
	var overdue <-chan time.Time
	for tick := time.Tick(lossCheck); ; {
		t := s.table.Load()
		switch now := t.target(to.instanceID); {
		case now != nil && now.nodeID == to.nodeID:
			overdue = nil
		case !s.cfg.Alive(to.nodeID):
			return
		case s.cfg.Sick == nil || !s.cfg.Sick(to.nodeID):
			overdue = nil // transfers of blobs and WebSockets of objects outlast a move
		case now == nil || overdue != nil:
		case to.process:
			overdue = time.After(afterProcessMove)
		default:
			overdue = time.After(afterMove)
		}
		select {
		case <-tick:
		case <-t.outdated:
		case <-overdue:
			return
		case <-ctx.Done():
			return
		}
	}
}

var buffers = sync.Pool{New: func() any { return new([copied]byte) }}

// passOn returns the request for the node of an instance.
func passOn(to *target, r *http.Request) *http.Request {
	url := *r.URL
	url.Scheme, url.Host = "http", to.addr
	url.Opaque, url.RawQuery = fact.SentPath(r.URL), strings.ReplaceAll(url.RawQuery, " ", "%20")
	if strings.HasPrefix(url.Opaque, "//") { // that would begin a host
		url.Opaque = "//" + url.Host + url.Opaque
	}
	header := maps.Clone(r.Header)
	header[aboutRequest] = []string{to.instanceID, r.Pattern, r.RemoteAddr, r.Proto, r.Host}
	if _, given := header["User-Agent"]; !given {
		header["User-Agent"] = []string{""} // or else the transport sets its own
	}
	keepFromRepeating(header)
	out := &http.Request{Method: r.Method, URL: &url, Header: header, ContentLength: r.ContentLength, Trailer: r.Trailer}
	if short := r.Body.(*body).short; short != nil {
		// The transport sends it again if the connection has just been closed.
		out.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(io.NewSectionReader(short, 0, short.Size())), nil }
		out.Body, _ = out.GetBody() // can't fail
	} else {
		out.Body = &lentBody{from: r.Body, asked: make(chan struct{}), over: make(chan struct{})}
		header[longBody] = []string{"1"}
	}
	switch {
	case len(r.Trailer) > 0 || r.ContentLength < 0: // trailers need chunks
		out.ContentLength, out.TransferEncoding = -1, []string{"chunked"}
	case r.ContentLength == 0:
		out.Body, out.GetBody = http.NoBody, nil
	}
	return out
}

// keepFromRepeating hides the headers for which the transport repeats a request of any method.
func keepFromRepeating(header http.Header) {
	for _, name := range []string{"Idempotency-Key", "X-Idempotency-Key"} {
		if values, given := header[name]; given {
			delete(header, name)
			header[strings.ToLower(name)] = values
		}
	}
}

// lentBody is the body of a request that the transport reads when the other node asks for it. The
// transport may try to do so even after the response.
type lentBody struct {
	asked, over chan struct{} // closed when the body may be read, and when the request has ended
	once        sync.Once     // closes asked

	mu   sync.Mutex // held while from is read
	from io.Reader
}

func (b *lentBody) ask() { b.once.Do(func() { close(b.asked) }) }

// Read implements [io.Reader].
func (b *lentBody) Read(p []byte) (int, error) {
	select {
	case <-b.asked:
	case <-b.over:
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	select {
	case <-b.over:
		return 0, errStopped
	default:
		return b.from.Read(p) //nolint:wrapcheck // io.Reader
	}
}

// Close implements [io.Closer]. The request closes the body itself.
func (b *lentBody) Close() error { return nil }

// takeBack ends reading. If nobody has asked for the body, another instance can get it.
func (b *lentBody) takeBack(w *response) {
	close(b.over)
	select {
	case <-b.asked:
		w.stopReading()
	default:
	}
	b.mu.Lock() // until a pending read has ended
	defer b.mu.Unlock()
}

// readError returns the error that another node has sent.
func readError(text string) error {
	b, err := base64.StdEncoding.DecodeString(text)
	var sent status.Status
	if err == nil {
		err = proto.Unmarshal(b, &sent)
	}
	if err == nil {
		err = grpcstatus.ErrorProto(&sent)
	}
	if err == nil {
		return rpc.Errorf(rpc.Internal, "the other node has sent no error")
	}
	return rpc.FromError(err)
}
