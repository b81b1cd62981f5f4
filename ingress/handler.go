package ingress

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/otel/trace"
	"golang.org/x/net/http/httpguts"

	"github.com/wasmatrix/wasmatrix/internal/websocket"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob/links"
)

const (
	// shortBody is how much of a body is read before a guest starts. So a slow client can't occupy a
	// guest with a short request, and the request can be passed on again. A client that waits for
	// permission to send a longer body (Expect: 100-continue) gets it, whatever the guest does.
	// Processes differ; see streamsToProcess.
	shortBody = 64 << 10
	// mostAttempts limits how many instances are asked to take a request.
	mostAttempts = 3
	// routesWithin is how long requests wait for the routes on a node that has just started. A leader
	// sends them within a second.
	routesWithin = 5 * time.Second
	// newRoutesWithin is how long requests wait for new routes if all instances have moved away.
	newRoutesWithin = time.Second
	// failoverWithin is how long requests wait if the nodes of all instances can't be reached.
	failoverWithin = 15 * time.Second
	// processWithin is how long requests wait for a process.
	processWithin = time.Minute
)

// ServeHTTP implements [http.Handler].
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	began, answer := time.Now(), s.newResponse(w, r)
	asked, other, peer := websocket.Asked(r), websocket.AskedOpaque(r), r.RemoteAddr // identify changes them
	takesTrailers := httpguts.HeaderValuesContainsToken(r.Header["Te"], "trailers")
	to, err := s.route(r)
	trusted := s.identify(r)
	answer.upgrade = upgrade{asked: asked, app: to.app, route: to, began: began}
	answer.id, answer.rules, answer.hides = tag(r), to.headers, to.secrets
	answer.maxBody = cmp.Or(to.maxBody, answer.maxBody)
	completed := false
	span := trace.SpanFromContext(r.Context()) // records nothing
	defer func() { s.finish(to, answer, began, err, completed, span) }()
	defer answer.upgrade.place.leave()
	defer answer.close()
	request := r
	if to.process {
		answer.process = true
		answer.upgrade.offer(r, other)
		if takesTrailers { // gRPC demands it
			r.Header.Set("Te", "trailers")
		}
	} else {
		r.URL.RawQuery = asBrowsers.Replace(r.URL.RawQuery)
	}
	if err == nil {
		err = to.admit(r, began)
	}
	if err == nil {
		err = s.checkPrivacy(to, r)
	}
	if err == nil {
		answer.upgrade.place, err = s.shares.admitClient(r, peer, to.app)
	}
	if err == nil {
		r.Pattern = to.prefix
		request, err = prepare(r, answer)
	}
	if err == nil {
		request, span = s.traced(request, to, trusted)
		if err = s.pass(to, answer, request); err == nil {
			err = s.follow(answer, request)
		}
	}
	if err != nil && answer.upgrade.conn == nil {
		if answer.begun {
			panic(http.ErrAbortHandler) // the client must notice that the response is incomplete
		}
		if answer.bodyTooLarge.Load() { // without a length, that shows only when a guest reads it
			err = answer.tooLarge()
		}
		answer.fail(err)
	}
	completed = true
}

// asBrowsers escapes the characters of a query that make the libraries of Rust fail.
var asBrowsers = strings.NewReplacer(`"`, "%22", "<", "%3C", ">", "%3E")

var (
	errNoRoute = &statusError{http.StatusNotFound, "no route matches this host and path"}
	// errHostOfOthers names no app, because strangers can read it.
	errHostOfOthers = &statusError{
		http.StatusNotFound, errNoRoute.text + "; another app has or had this host name, so only a route that names it can serve it",
	}
	errNoTable = &statusError{http.StatusServiceUnavailable, "this node does not know the routes yet"}
)

// noRoute is the route of requests that have none.
var noRoute = &route{}

// route returns the route of a request, or noRoute and an error.
func (s *Server) route(r *http.Request) (*route, error) {
	t := s.routes(r.Context())
	if t == nil {
		return noRoute, errNoTable
	}
	if to := t.find(r.Host, r.URL.Path); to != nil {
		return to, nil
	}
	if t.find("", r.URL.Path) != nil {
		return noRoute, errHostOfOthers
	}
	return noRoute, errNoRoute
}

// routes waits for the routes on a node that has just started. It returns nil if they don't arrive
// in time.
func (s *Server) routes(ctx context.Context) *table {
	if t := s.table.Load(); t != nil {
		return t
	}
	ctx, cancel := context.WithTimeout(ctx, routesWithin)
	defer cancel()
	select {
	case <-s.known:
	case <-ctx.Done():
	}
	return s.table.Load()
}

// statusError is an error with a status for the client.
type statusError struct {
	status int
	text   string
}

func (e *statusError) Error() string { return e.text }

// prepare checks a request and reads a short body. It returns the request for the guest.
func prepare(r *http.Request, w *response) (*http.Request, error) {
	limit := w.maxBody
	if links.IsSigned(r) {
		limit = math.MaxInt64 // no guest gets it, and the URL has a limit of its own
	}
	switch {
	case r.Method == http.MethodConnect:
		return nil, &statusError{http.StatusMethodNotAllowed, "CONNECT is not supported"}
	case strings.ContainsRune(r.URL.Path, 0):
		return nil, &statusError{http.StatusBadRequest, "the path contains a zero byte"}
	case r.ContentLength > limit:
		return nil, w.tooLarge()
	case r.ContentLength == 0:
		w.none.body = body{short: &w.none.reader, response: w}
		r.Body = &w.none.body
		return r, nil
	}
	if r.Trailer == nil {
		r.Trailer = http.Header{} // or else copies of the request would not get the trailers
	}
	// Given the writer, the reader would set a header while another goroutine writes the response
	// (CVE-2026-97054). WriteHeader closes the connection of a body that wasn't read to its end.
	long := &body{from: http.MaxBytesReader(nil, r.Body, limit), response: w}
	if w.streamsToProcess(r) {
		return w.stream(r, long)
	}
	short, err := io.ReadAll(io.LimitReader(long, shortBody+1))
	switch {
	case w.bodyTooLarge.Load():
		return nil, w.tooLarge()
	case err != nil:
		return nil, &statusError{http.StatusRequestTimeout, "the request body is incomplete"}
	}
	if len(short) > shortBody {
		long.from = io.MultiReader(bytes.NewReader(short), long.from)
		return w.readLater(r, long)
	}
	long.short = bytes.NewReader(short)
	long.from = long.short
	r.Body, r.ContentLength = long, int64(len(short))
	return r, nil
}

// streamsToProcess reports whether a process gets a request before any of its body is read. It may
// refuse the body, or answer each chunk. Only a short body of a known length is read first.
func (w *response) streamsToProcess(r *http.Request) bool {
	if !w.process || links.IsSigned(r) || w.upgrade.wanted() {
		return false
	}
	return r.ContentLength < 0 || r.ContentLength > shortBody || len(r.Trailer) > 0 || r.Header["Expect"] != nil
}

// stream returns the request for a process that reads the body from the client.
func (w *response) stream(r *http.Request, from *body) (next *http.Request, err error) {
	if r.Header["Expect"] != nil && r.ProtoAtLeast(1, 1) {
		next, err = w.readOnDemand(r, from.from)
	} else {
		next, err = w.readLater(r, from)
	}
	if err == nil && len(r.Trailer) > 0 { // only HTTP/2 has them beside a length
		next.ContentLength = -1
	}
	return next, err
}

// tooLarge returns the error for a body above the limit.
func (w *response) tooLarge() error {
	size, unit := w.maxBody, "bytes"
	for _, larger := range []string{"KiB", "MiB", "GiB"} {
		if size%1024 == 0 {
			size, unit = size/1024, larger
		}
	}
	return &statusError{
		http.StatusRequestEntityTooLarge, fmt.Sprintf("the request body exceeds %d %s (the app's setting http-max-body)", size, unit),
	}
}

// removeHop removes the fields that are only meant for the next hop (RFC 9110, section 7.6.1).
func removeHop(h http.Header) {
	for _, list := range h["Connection"] {
		for name := range strings.SplitSeq(list, ",") {
			h.Del(strings.TrimSpace(name))
		}
	}
	for _, name := range []string{
		"Connection", "Proxy-Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization", "Te", "Trailer",
		"Transfer-Encoding", "Upgrade", "Http2-Settings",
	} {
		delete(h, name)
	}
}

// pass lets an instance answer a request. It holds the request while the instances are replaced,
// restarted or moved.
func (s *Server) pass(to *route, w *response, r *http.Request) error {
	var patience time.Duration
	for began := time.Now(); ; repeat(w, r) {
		t := s.table.Load()
		if to = t.routes[to.text]; to == nil {
			return errNoRoute
		}
		err := s.tryInstances(to, w, r)
		if err == nil && patience > 0 {
			to.held.release()
		}
		// If a live node drops a request twice, the request may be the cause.
		if again := isAbsent(err) || errors.Is(err, errUnsent) || lost(err, r) && (to.process || patience == 0); !again || w.begun {
			return err
		}
		patience = max(patience, to.patience(err))
		ctx := r.Context()
		if to.process && !isHarmless(r) { // a client may leave once it has sent its request
			ctx = context.WithoutCancel(ctx)
		}
		if !to.held.wait(ctx, t, began.Add(patience)) {
			return err
		}
	}
}

// patience returns how long a request may be held after no instance has taken it.
func (r *route) patience(err error) time.Duration {
	switch {
	case r.process:
		return processWithin
	case isAbsent(err):
		return newRoutesWithin
	}
	return failoverWithin
}

// isAbsent reports whether a request failed because there was no instance where it should be.
func isAbsent(err error) bool { return err != nil && rpc.CodeOf(err) == rpc.InstanceNotFound }

// repeat prepares a request that no guest has seen for another instance.
func repeat(w *response, r *http.Request) {
	if short := r.Body.(*body).short; short != nil {
		_, _ = short.Seek(0, io.SeekStart) // can't fail
	}
	clear(w.Header())
}

// tryInstances lets an instance answer a request. While no guest has seen it, it tries others. It
// looks up the instances each time, because they may have been replaced since.
func (s *Server) tryInstances(to *route, w *response, r *http.Request) error {
	if now := s.table.Load().routes[to.text]; now != nil && len(now.targets) == 0 {
		return rpc.Errorf(rpc.InstanceNotFound, "no instance of this route runs")
	}
	tried := make([]*target, 0, mostAttempts)
	var last error
	var silent []string // ids of nodes that can't be reached
	for range mostAttempts {
		if now := s.table.Load().routes[to.text]; now != nil {
			to = now
		}
		next := cmp.Or(s.choose(to, tried, silent), s.busyTarget(tried, last))
		if next == nil && last == nil {
			return rpc.Errorf(rpc.ResourceExhausted, "no instance of this route can be reached")
		}
		if next == nil {
			return last
		}
		tried = append(tried, next)
		w.instanceID, w.log = next.instanceID, next.log
		err := s.passTo(next, w, r)
		if err == nil {
			return nil
		}
		last = err
		if errors.Is(err, errUnsent) || errors.Is(err, errLost) {
			silent = append(silent, next.nodeID)
		}
		if !unseen(err) && !lost(err, r) || w.begun || r.Context().Err() != nil {
			return err
		}
		repeat(w, r)
	}
	return last
}

func (s *Server) passTo(to *target, w *response, r *http.Request) error {
	to.busy.Add(1)
	defer to.busy.Add(-1)
	if to.nodeID == s.cfg.NodeID {
		if w.awaitsShown() {
			w.hideSecrets(to.instanceID)
		}
		return s.serveHere(to.instanceID, w, r)
	}
	return s.forward(to, w, r)
}

// choose returns an instance that was not tried before and whose node is not silent, or nil. It
// prefers those on this node, and then those on nodes that are alive according to gossip. After a
// partition, that may be wrong for some seconds. Of two others it takes the less busy one, so that
// nodes don't all choose the same.
func (s *Server) choose(to *route, tried []*target, silent []string) *target {
	var here *target
	var others, missing []*target
	for _, t := range to.targets {
		switch {
		case slices.Contains(tried, t), slices.Contains(silent, t.nodeID):
		case t.nodeID == s.cfg.NodeID:
			if here == nil || t.busy.Load() < here.busy.Load() {
				here = t
			}
		case s.cfg.Alive(t.nodeID):
			others = append(others, t)
		default:
			missing = append(missing, t)
		}
	}
	if len(others) == 0 {
		others = missing
	}
	if here != nil || len(others) == 0 {
		return here
	}
	a, b := others[rand.IntN(len(others))], others[rand.IntN(len(others))] //nolint:gosec // it only spreads load
	if b.busy.Load() < a.busy.Load() {
		return b
	}
	return a
}

// busyTarget returns the last instance if it is worth another try, or nil. On a busy host, a burst
// of handshakes can outlast their time limit.
func (s *Server) busyTarget(tried []*target, err error) *target {
	if errors.Is(err, errUnsent) && s.cfg.Alive(tried[len(tried)-1].nodeID) {
		return tried[len(tried)-1]
	}
	return nil
}

// unseen reports whether a request failed before a guest could see it.
func unseen(err error) bool {
	switch rpc.CodeOf(err) {
	case rpc.InstanceNotFound, rpc.ResourceExhausted:
		return true
	}
	return errors.Is(err, errUnsent)
}

// lost reports whether another node was lost with a request that may be repeated.
func lost(err error, r *http.Request) bool { return isHarmless(r) && errors.Is(err, errLost) }

// isHarmless reports whether two guests may see a request.
func isHarmless(r *http.Request) bool {
	safe := r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions
	return safe && r.ContentLength == 0
}

// statusOf returns the status and text that a client gets for an error.
func statusOf(err error) (status int, text string) {
	if known, ok := errors.AsType[*statusError](err); ok {
		return known.status, known.text
	}
	if limited, ok := errors.AsType[*limitedError](err); ok {
		return http.StatusTooManyRequests, limited.Error()
	}
	if errors.Is(err, errUnsent) {
		return http.StatusServiceUnavailable, "the nodes of this service can't be reached; try again"
	}
	if rpc.FromError(err).Details[rpc.ShortOfMemory] != "" {
		return http.StatusServiceUnavailable, "the service is short of memory; try again"
	}
	switch rpc.CodeOf(err) {
	case rpc.InstanceNotFound, rpc.ResourceExhausted:
		return http.StatusServiceUnavailable, "the service is overloaded or starting; try again"
	case rpc.Timeout:
		return http.StatusGatewayTimeout, "the service did not answer in time"
	case rpc.InvalidRequest:
		return http.StatusLengthRequired, rpc.FromError(err).Message
	}
	return http.StatusBadGateway, "the service failed; its log says why"
}

// retryAfter returns the value of the header Retry-After.
func retryAfter(err error) string {
	wait := cmp.Or(rpc.RetryAfter(err), time.Second)
	if limited, ok := errors.AsType[*limitedError](err); ok {
		wait = limited.wait
	}
	return strconv.Itoa(int(math.Ceil(wait.Seconds())))
}
