//go:build all

package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

const chatGrant = "messaging=msg:publish,msg:subscribe"

func webSocketGuest(t *testing.T) string {
	t.Helper()
	return guest.Go(t, filepath.Join("testdata", "websockets", "sdk"), "-buildmode=c-shared")
}

// socket is the WebSocket of a client. Its methods fail the test.
type socket struct {
	*websocket.Conn

	t        *testing.T
	ctx      context.Context
	response *http.Response
}

// dialSocket opens a WebSocket, as soon as the node knows the route.
func dialSocket(t *testing.T, target string, options *websocket.DialOptions) socket {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	s := socket{t: t, ctx: ctx}
	rig.Wait(t, "a WebSocket to "+target, time.Minute, func() (err error) {
		s.Conn, s.response, err = websocket.Dial(ctx, target, options)
		return err
	})
	s.SetReadLimit(-1)
	t.Cleanup(func() { _ = s.CloseNow() })
	return s
}

func socketTo(t *testing.T, n *rig.Node, path string) socket {
	t.Helper()
	return dialSocket(t, "ws://"+n.IP+":8080"+path, nil)
}

func (s socket) send(message string) {
	s.t.Helper()
	if err := s.Write(s.ctx, websocket.MessageText, []byte(message)); err != nil {
		s.t.Fatalf("send %.40q: %v", message, err)
	}
}

func (s socket) expect(want string) {
	s.t.Helper()
	if _, got, err := s.Read(s.ctx); err != nil || string(got) != want {
		s.t.Fatalf("received %.40q, %v; want %.40q", got, err, want)
	}
}

func (s socket) echoes(message string) {
	s.t.Helper()
	s.send(message)
	s.expect(message)
}

func (s socket) endsWith(want websocket.StatusCode) {
	s.t.Helper()
	if _, got, err := s.Read(s.ctx); websocket.CloseStatus(err) != want {
		s.t.Errorf("received %.40q, %v; want close code %d", got, err, want)
	}
}

func awaitOutput(t *testing.T, n *rig.Node, name, text string) {
	t.Helper()
	rig.Wait(t, fmt.Sprintf("%q in the log", text), time.Minute, func() error {
		if r := n.CLI("logs", name); !strings.Contains(r.Stdout+r.Stderr, text) {
			return fmt.Errorf("it has:\n%s%s", r.Stdout, r.Stderr)
		}
		return nil
	})
}

func awaitMetric(t *testing.T, n *rig.Node, series string, want float64) {
	t.Helper()
	rig.Wait(t, series, time.Minute, func() error {
		got, err := n.Metric(series)
		if err != nil {
			return err
		}
		return rig.Want("value", got, want)
	})
}

// hostAndOther returns the node of an instance, and another one.
func hostAndOther(c *rig.Cluster, i rig.Instance) (host, other *rig.Node) {
	nodes := c.Nodes()
	return c.Get(i.NodeName), nodes[slices.IndexFunc(nodes, func(n *rig.Node) bool { return n.Name != i.NodeName })]
}

//test:nightly
func TestWebSocketsOfGoLibrariesWorkThroughAnyNodeWithTLS(t *testing.T) {
	t.Parallel()
	dir, client := certificate(t) // the client also speaks HTTP/2
	ordinary, err := filepath.Abs(filepath.Join("testdata", "websockets", "ordinary"))
	if err != nil {
		t.Fatal(err)
	}
	ready := serving(t, webSocketGuest(t)).Precompiled(t, "run", "--process=false", "--http", "/", ordinary)
	c := ready.Form(t, 2, "--ingress-tls", dir, "--ingress-log", "common")
	host, other := hostAndOther(c, c.Any().Run("--name", "app", "--http", "/", "--header", "X-Rule=yes", webSocketGuest(t))[0])
	c.Any().Run("--name", "ordinary", "--process=false", "--http", "/ordinary", "--timeout", "5m", ordinary)

	large := make([]byte, 1<<20)
	_, _ = rand.Read(large)
	for _, n := range []*rig.Node{host, other} {
		rig.Wait(t, "the routes", time.Minute, func() error {
			resp, err := client.Get("https://" + n.IP + ":8080/ordinary/coder")
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			return rig.Want("the response to a plain request", resp.Proto+" "+resp.Status, "HTTP/2.0 426 Upgrade Required")
		})
		for _, path := range []string{"/coder", "/gorilla", "/ordinary/coder", "/ordinary/gorilla"} {
			s := dialSocket(t, "wss://"+n.IP+":8080"+path, &websocket.DialOptions{
				HTTPClient: client, Subprotocols: []string{"echo"}, CompressionMode: websocket.CompressionNoContextTakeover,
			})
			h := s.response.Header
			if s.Subprotocol() != "echo" || h.Get("Set-Cookie") != "library="+filepath.Base(path) || h.Get("X-Request-Id") == "" ||
				h.Get("Sec-WebSocket-Extensions") == "" || (h.Get("X-Rule") == "") != strings.HasPrefix(path, "/ordinary") {
				t.Errorf("%s through %s has the header %v", path, n.Name, h)
			}
			s.echoes("hello")
			s.echoes("")
			s.echoes(strings.Repeat("compressed ", 1000))
			if err := s.Write(s.ctx, websocket.MessageBinary, large); err != nil {
				t.Fatal(err)
			}
			if kind, got, err := s.Read(s.ctx); err != nil || kind != websocket.MessageBinary || !bytes.Equal(got, large) {
				t.Errorf("%s through %s returns %d other bytes of type %v, %v", path, n.Name, len(got), kind, err)
			}
			if err := s.Close(4000, "done"); err != nil {
				t.Errorf("close %s through %s: %v", path, n.Name, err)
			}
		}
		awaitMetric(t, n, `wasmatrix_ingress_websocket_closed_total{code="other",route="/"}`, 2)
		rig.Wait(t, "the access log", time.Minute, func() error {
			return rig.Want("it has the WebSocket", strings.Contains(n.Log(), `"GET /gorilla HTTP/1.1" 101 1`), true)
		})
	}
	awaitOutput(t, host, "app", "coder has ended with code 4000")
	awaitOutput(t, host, "ordinary", "gorilla has ended: websocket: close 4000: done")
}

//test:nightly
func TestWebSocketChatAcrossHostsOutlivesASlowClientAndIsClosedByADeploy(t *testing.T) {
	t.Parallel()
	c := serving(t, webSocketGuest(t)).Form(t, 2)
	one, two, module := c.Nodes()[0], c.Nodes()[1], webSocketGuest(t)
	started := one.Run("--name", "chat", "--http", "/", "--count", "2", "--capability", chatGrant, module)
	if started[0].NodeName == started[1].NodeName {
		t.Fatalf("both instances run on %s", started[0].NodeName)
	}
	ada, bob, feed := socketTo(t, one, "/chat"), socketTo(t, two, "/chat"), socketTo(t, two, "/feed")
	rig.Wait(t, "the routes to count them", time.Minute, func() error {
		var routes []struct{ WebSockets int }
		one.JSON(&routes, "routes")
		return rig.Want("open WebSockets", routes[0].WebSockets, 3)
	})
	if r := two.CLI("routes", "-o", "table"); !strings.Contains(r.Stdout, "WEBSOCKETS") {
		t.Errorf("the routes lack their WebSockets:\n%s", r.Stdout)
	}
	if _, page, err := one.Get("/routes"); !strings.Contains(page, "websockets") {
		t.Errorf("the status page lacks the WebSockets (%v):\n%s", err, page)
	}
	awaitMetric(t, two, `wasmatrix_ingress_websockets{route="/"}`, 2)
	for _, from := range []socket{ada, bob} {
		from.send("hello")
		for _, to := range []socket{ada, bob, feed} {
			to.expect("hello")
		}
	}
	_ = feed.CloseNow()
	awaitOutput(t, one, "chat", "the feed has ended: context canceled")

	slow, joined := socketTo(t, two, "/chat"), time.Now() // it reads nothing, and gets more than its connection holds
	for n := range 300 {
		text := fmt.Sprint(n, strings.Repeat(".", 30_000))
		ada.echoes(text)
		bob.expect(text)
	}
	if time.Since(joined) < 30*time.Second { // on a busy machine, it may have reached its limit of a minute
		slow.send("still here")
		ada.expect("still here")
		bob.expect("still here")
	}

	crowd := []socket{ada, bob}
	for range 40 {
		crowd = append(crowd, socketTo(t, one, "/coder"))
	}
	closed := make([]time.Time, len(crowd))
	var reading sync.WaitGroup
	for n, s := range crowd {
		reading.Go(func() {
			s.endsWith(websocket.StatusServiceRestart)
			closed[n] = time.Now()
		})
	}
	began := time.Now()
	if r := one.CLI("update", "--env", "VERSION=2", "chat", module); r.Err() != nil {
		t.Errorf("update: %v", r.Err())
	}
	reading.Wait()
	slices.SortFunc(closed, time.Time.Compare)
	if took := closed[len(closed)-1].Sub(closed[0]); took < 100*time.Millisecond {
		t.Errorf("all clients were sent away within %s", took)
	}
	rig.Wait(t, "the old instances to end", time.Minute, func() error { return rig.Want("instances", len(one.PS()), 2) })
	t.Logf("the update took %s", time.Since(began))
	socketTo(t, two, "/chat").echoes("again")
}

func TestWebSocketsEndWithTheCodeOfTheirCause(t *testing.T) {
	t.Parallel()
	c := serving(t, webSocketGuest(t)).Form(t, 3)
	host, other := hostAndOther(c, c.Any().Run("--name", "app", "--http", "/", "--run-timeout", "3s", webSocketGuest(t))[0])
	lasting := socketTo(t, other, "/gorilla")
	for _, n := range []*rig.Node{host, other} {
		s := socketTo(t, n, "/coder")
		s.echoes(strings.Repeat("x", 4<<20))
		var writing sync.WaitGroup
		writing.Go(func() { _ = s.Write(s.ctx, websocket.MessageBinary, make([]byte, 4<<20+1)) }) // it may be cut off
		s.endsWith(websocket.StatusMessageTooBig)
		writing.Wait()
		lasting.echoes("it answers pings only while it reads")
		s = socketTo(t, n, "/misbehave")
		s.send("panic")
		s.endsWith(websocket.StatusInternalError)
	}
	awaitOutput(t, host, "app", "the WebSocket was closed: the message exceeds 4 MiB")
	awaitOutput(t, host, "app", "coder has ended with code 1009")

	forgotten, spinning := socketTo(t, other, "/misbehave"), socketTo(t, other, "/misbehave")
	forgotten.echoes("stay")
	_ = forgotten.CloseNow()
	spinning.send("spin")
	spinning.endsWith(websocket.StatusInternalError)
	lasting.echoes("after the time limit")
	awaitOutput(t, host, "app", "has computed for 3s without waiting")
	awaitOutput(t, host, "app", "has not ended within 5s after its WebSocket")
	lasting.echoes("long after the time limit")

	third := c.Nodes()[slices.IndexFunc(c.Nodes(), func(n *rig.Node) bool { return n != host && n != other })]
	passing := socketTo(t, third, "/coder")
	var reading sync.WaitGroup
	reading.Go(func() { passing.endsWith(websocket.StatusServiceRestart) })
	third.Leave(time.Minute)
	reading.Wait()
	lasting.echoes("without the third node")
	host.Kill()
	lasting.endsWith(websocket.StatusInternalError)
}

func TestMaintenanceClosesWebSocketsOnAllNodes(t *testing.T) {
	t.Parallel()
	c := product.WithJavaScript(t).Form(t, 2)
	deployFiles(t, c.Any(), t.TempDir(), map[string]string{
		"wasmatrix.yaml": "{app: chat, components: {web: {module: a.js, http: /}}}",
		"a.js": `export default { fetch() {
			const [client, server] = Object.values(new WebSocketPair());
			server.accept();
			server.addEventListener('message', (event) => server.send(event.data));
			return new Response(null, { status: 101, webSocket: client }) } }`,
	})
	clients := []socket{socketTo(t, c.Nodes()[0], "/"), socketTo(t, c.Nodes()[1], "/")}
	for _, s := range clients {
		s.echoes("before")
	}
	if err := c.Any().CLI("app", "maintenance", "chat", "on").Err(); err != nil {
		t.Fatal(err)
	}
	for _, s := range clients {
		s.endsWith(websocket.StatusTryAgainLater)
	}
	if err := c.Any().CLI("app", "maintenance", "chat", "off").Err(); err != nil {
		t.Fatal(err)
	}
	socketTo(t, c.Any(), "/").echoes("after")
}

//test:nightly
func TestDrainSendsClientsBehindAProxyToTheNextInstance(t *testing.T) {
	t.Parallel()
	c := serving(t, webSocketGuest(t)).Form(t, 2)
	host, other := hostAndOther(c, c.Any().Run("--name", "app", "--http", "/", webSocketGuest(t))[0])
	proxy := httptest.NewServer(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: other.IP + ":8080"}))
	t.Cleanup(proxy.Close)
	clients := []socket{dialSocket(t, proxy.URL+"/coder", nil), socketTo(t, host, "/gorilla")}
	var reading sync.WaitGroup
	for _, s := range clients {
		s.echoes("before")
		reading.Go(func() { s.endsWith(websocket.StatusServiceRestart) })
	}
	if r := other.CLI("node", "drain", "--timeout", "3m", host.Name); r.Err() != nil {
		t.Errorf("drain: %v", r.Err())
	}
	reading.Wait()
	dialSocket(t, proxy.URL+"/coder", nil).echoes("after")
}

//test:nightly
func TestHandshakesThatCannotWorkGetTheReason(t *testing.T) {
	t.Parallel()
	c := serving(t, webSocketGuest(t)).Form(t, 2)
	host, other := hostAndOther(c, c.Any().Run("--name", "app", "--http", "/", webSocketGuest(t))[0])
	c.Any().Run("--name", "cgi", "--http", "/cgi", guest.C(t, filepath.Join("testdata", "cgi.c")))
	for _, n := range []*rig.Node{host, other} {
		socketTo(t, n, "/coder").echoes("hello")
		resp, body := exchange(t, n, handshake(t, "/gorilla", false))
		if resp.StatusCode != http.StatusUpgradeRequired || !strings.Contains(body, "a proxy has removed") {
			t.Errorf("a handshake without Upgrade gets %s: %s", resp.Status, body)
		}
		if resp, body := exchange(t, n, handshake(t, "/", true)); resp.StatusCode != http.StatusOK || body != "version " {
			t.Errorf("a handler that ignores the handshake answers %s: %s", resp.Status, body)
		}
		rig.Wait(t, "a command to answer", time.Minute, func() error {
			_, body = exchange(t, n, handshake(t, "/cgi?env", true))
			return rig.Want("it has the key", strings.Contains(body, "HTTP_SEC_WEBSOCKET_KEY="), true)
		})
		if strings.Contains(body, "UPGRADE") || strings.Contains(body, "HTTP_CONNECTION") {
			t.Errorf("a command sees headers of the connection:\n%s", body)
		}
		foreign := handshake(t, "/gorilla", true)
		foreign.Header.Set("Origin", "https://elsewhere.example")
		if resp, body := exchange(t, n, foreign); resp.StatusCode != http.StatusForbidden {
			t.Errorf("a page of another site gets %s: %s", resp.Status, body)
		}
	}
}

// handshake returns a request for a WebSocket, with or without the headers that proxies may remove.
func handshake(t *testing.T, path string, whole bool) *http.Request {
	t.Helper()
	r := request(t, http.MethodGet, path, nil)
	r.Header.Set("Sec-WebSocket-Key", "MDEyMzQ1Njc4OWFiY2RlZg==")
	r.Header.Set("Sec-WebSocket-Version", "13")
	if whole {
		r.Header.Set("Connection", "keep-alive, Upgrade")
		r.Header.Set("Upgrade", "WebSocket")
	}
	return r
}

func TestWebSocketsThatHaveGrownMakeWayForRequests(t *testing.T) {
	t.Parallel()
	n := product.WithJavaScript(t).Form(t, 1, "--max-memory", "256MiB").Any()
	source := newScriptProject(t).write("app.js", `const kept = [];
export default {
  fetch(request) {
    if (!request.headers.has('Upgrade')) return new Response(String(new Uint8Array(40 << 20).fill(1).length));
    const [client, server] = Object.values(new WebSocketPair());
    server.accept();
    server.addEventListener('message', ({ data }) => server.send(kept.push(new Uint8Array(8 << 20).fill(1)) && data));
    return new Response(null, { status: 101, webSocket: client });
  },
};`)
	n.Run("--name", "app", "--http", "/", "--memory", "64MiB", "--timeout", "2m", source)
	codes := make(chan websocket.StatusCode, 8)
	var all []socket
	for range cap(codes) {
		all = append(all, socketTo(t, n, "/"))
	}
	for _, s := range all {
		go func() {
			var err error
			for range 5 {
				if err == nil {
					err = s.Write(s.ctx, websocket.MessageText, []byte("grow"))
				}
			}
			for err == nil {
				_, _, err = s.Read(s.ctx)
			}
			codes <- websocket.CloseStatus(err)
		}()
	}
	rig.Wait(t, "a WebSocket to end, and a request to succeed", 2*time.Minute, func() error {
		if resp, body := exchange(t, n, request(t, http.MethodGet, "/", nil)); resp.StatusCode != http.StatusOK {
			return fmt.Errorf("a request gets %s: %s", resp.Status, body)
		}
		return rig.Want("one has ended", len(codes) > 0, true)
	})
	if code := <-codes; code != websocket.StatusTryAgainLater {
		t.Errorf("the close code is %d", code)
	}
}

//test:nightly
func TestIdleWebSocketsLeaveMemoryForRequests(t *testing.T) {
	t.Parallel()
	n := serving(t, webSocketGuest(t)).Form(t, 1, "--max-memory", "128MiB").Any()
	n.Run("--name", "chat", "--http", "/", "--memory", "64MiB", "--capability", chatGrant, webSocketGuest(t))
	all := []socket{socketTo(t, n, "/chat")}
	for {
		c, resp, err := websocket.Dial(t.Context(), "ws://"+n.IP+":8080/chat", nil)
		if err == nil && len(all) < 500 {
			defer c.CloseNow() //nolint:errcheck // the node may have closed it
			all = append(all, socket{Conn: c, t: t, ctx: all[0].ctx})
			continue
		}
		if err == nil || resp == nil {
			t.Fatalf("after %d WebSockets: %v", len(all), err)
		}
		body, _ := io.ReadAll(resp.Body)
		if resp.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(body), "short of memory") || len(all) < 40 {
			t.Fatalf("after %d WebSockets, the answer is %s: %s", len(all), resp.Status, body)
		}
		break
	}
	if resp, body := exchange(t, n, request(t, http.MethodGet, "/", nil)); resp.StatusCode != http.StatusOK {
		t.Errorf("beside %d WebSockets, a request gets %s: %s", len(all), resp.Status, body)
	}
	// The guests fill their share, and grow beyond it with their first message. If one of them then
	// waits long for memory, as on a busy machine, the node closes the surplus.
	all[0].send("to all")
	surplus := 0
	for _, s := range all {
		if _, got, err := s.Read(s.ctx); websocket.CloseStatus(err) == websocket.StatusTryAgainLater {
			surplus++
		} else if err != nil || string(got) != "to all" {
			t.Fatalf("received %.40q, %v", got, err)
		}
	}
	if surplus > len(all)/3 {
		t.Errorf("one message has closed %d of %d WebSockets", surplus, len(all))
	}
}
