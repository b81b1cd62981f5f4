//go:build all

package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// exchange sends a request to a node's ingress, and returns the response with its body.
func exchange(t *testing.T, n *rig.Node, r *http.Request) (*http.Response, string) {
	t.Helper()
	r.URL.Scheme, r.URL.Host = "http", n.IP+":8080"
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatalf("%s through %s: %v", r.URL, n.Name, err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatalf("%s through %s: %v", r.URL, n.Name, err)
	}
	return resp, string(body)
}

func request(t *testing.T, method, path string, body io.Reader) *http.Request {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, path, body)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestGuestsAnswerRequestsThroughAnyNode(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	program := guest.C(t, filepath.Join("testdata", "cgi.c"))
	started := c.Any().Run("--name", "app", "--http", "/app", "--http", "*.example.com/", "--env", "HTTP_MINE=kept",
		"--run-timeout", "3s", program)
	large := strings.Repeat("0123456789", 50_000)
	for _, n := range c.Nodes() {
		for range 2 { // each request gets a new guest
			if _, body := exchange(t, n, request(t, http.MethodGet, "/app?count", nil)); body != "1\n" {
				t.Errorf("the guest counts to %q through %s, want 1", body, n.Name)
			}
		}
		if _, body := exchange(t, n, request(t, http.MethodPost, "/app?move", strings.NewReader(large))); body != "1\n" {
			t.Errorf("through %s, a local redirect leads to %q", n.Name, body)
		}
		if _, body := exchange(t, n, request(t, http.MethodGet, "/app?exit", nil)); body != "complete\n" {
			t.Errorf("through %s, the page of a program that fails is %q", n.Name, body)
		}
		resp, body := exchange(t, n, request(t, http.MethodGet, "/app?untyped", nil))
		if kind := resp.Header["Content-Type"]; body != "{}\n" || kind != nil {
			t.Errorf("through %s, a node guesses that %q is %v", n.Name, body, kind)
		}
		for _, sent := range []string{"", "short", large} {
			if _, body := exchange(t, n, request(t, http.MethodPost, "/app?echo", strings.NewReader(sent))); body != sent {
				t.Errorf("%d bytes return as %d through %s", len(sent), len(body), n.Name)
			}
		}
		for path, want := range map[string]int{
			"/apps": 404, "/app?gone": 410, "/app?plain": 502, "/app?trap": 502, "/app?spin": 504, "/app/%00": 400,
			"/app?circle": 502,
		} {
			if resp, body := exchange(t, n, request(t, http.MethodGet, path, nil)); resp.StatusCode != want {
				t.Errorf("%s through %s: status %d, want %d: %s", path, n.Name, resp.StatusCode, want, body)
			}
		}

		// What a client must not be able to set.
		r := request(t, http.MethodGet, "/app/a%20b?env", nil)
		r.Host = "WWW.Example.com:8080"
		for name, value := range map[string]string{
			"Proxy": "evil", "X-Forwarded-For": "1.2.3.4", "X_Forwarded_For": "1.2.3.4", "Mine": "evil",
			"Connection": "X-Hop", "X-Hop": "evil", "Forwarded": "for=1.2.3.4", "X-Kept": "yes",
		} {
			r.Header[name] = []string{value}
		}
		resp, body = exchange(t, n, r)
		for _, want := range []string{
			"HTTP_MINE=kept", "HTTP_X_KEPT=yes", "PATH_INFO=/app/a b", "HTTP_X_FORWARDED_FOR=127.", "SERVER_NAME=WWW.Example.com",
		} {
			if !strings.Contains(body, want) {
				t.Errorf("through %s, the environment lacks %s:\n%s", n.Name, want, body)
			}
		}
		if strings.Contains(body, "evil") || strings.Contains(body, "1.2.3.4") || resp.Header.Get("X-Secret") != "" {
			t.Errorf("through %s, headers pass that must not: %v\n%s", n.Name, resp.Header, body)
		}
	}
	var lines []string
	for _, entry := range c.Any().Logs(started[0].InstanceID) {
		lines = append(lines, entry.Line)
	}
	if log := strings.Join(lines, "\n"); !strings.Contains(log, `print "Content-Type: text/plain"`) {
		t.Errorf("the log does not say what to print:\n%s", log)
	}
	if log := strings.Join(lines, "\n"); !strings.Contains(log, "GET /app: the guest failed after its response: exit code 3") {
		t.Errorf("the log lacks the exit code:\n%s", log)
	}
}

func TestRouteBelongsToOneName(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 1)
	program := guest.C(t, filepath.Join("testdata", "cgi.c"))
	c.Any().Run("--name", "one", "--http", "/taken/", program)
	c.Any().Run("--name", "one", "--http", "/taken", program)
	_, err := c.Any().TryRun("--name", "two", "--http", "/taken", program)
	if err == nil || !strings.Contains(err.Error(), `belongs to "one"`) {
		t.Errorf("another name takes the route: %v", err)
	}
	_, err = c.Any().TryRun("--name", "one", "--http", "/taken", actor(t))
	if err == nil || !strings.Contains(err.Error(), "another module") {
		t.Errorf("another module takes the route: %v", err)
	}
	if r := c.Any().CLI("run", "--http", "/x", "--restart", "never", program); r.Code != 2 {
		t.Errorf("--restart is accepted: %+v", r)
	}
	var routes []struct {
		Path      string
		Name      string
		Instances int
	}
	c.Any().JSON(&routes, "routes")
	if len(routes) != 1 || routes[0].Path != "/taken" || routes[0].Name != "one" || routes[0].Instances != 2 {
		t.Errorf("the routes are %+v", routes)
	}
	c.Any().CLI("stop", "one")
	rig.Wait(t, "the route to go", 10*time.Second, func() error {
		resp, _ := exchange(t, c.Any(), request(t, http.MethodGet, "/taken?count", nil))
		return rig.Want("the status", resp.StatusCode, http.StatusNotFound)
	})
}

func TestGuestEndsWhenItsClientIsGone(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2)
	started := c.Any().Run("--name", "ticker", "--http", "/", guest.C(t, filepath.Join("testdata", "cgi.c")))[0]
	for _, n := range c.Nodes() {
		ctx, leave := context.WithCancel(t.Context())
		r := request(t, http.MethodGet, "http://"+n.IP+":8080/?stream", nil).WithContext(ctx)
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		if line, err := bufio.NewReader(resp.Body).ReadString('\n'); err != nil || line != "tick\n" { // it doesn't wait for the end
			t.Errorf("the response through %s begins with %q, %v", n.Name, line, err)
		}
		rig.Wait(t, "the guest to be reported", 10*time.Second, func() error {
			return rig.Want("that it has memory", c.Any().Inspect(started.InstanceID).Usage.MemoryBytes > 0, true)
		})
		leave()
		_ = resp.Body.Close()
		rig.Wait(t, "the guest to end", 10*time.Second, func() error {
			return rig.Want("the guests' memory", c.Any().Inspect(started.InstanceID).Usage.MemoryBytes, 0)
		})
	}
}

func TestGuestsCallEachOtherAndContinueTraces(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2)
	program := guest.C(t, filepath.Join("testdata", "cgi.c"))
	c.Any().Run("--name", "back", "--http", "/back", program)
	for _, n := range c.Nodes() {
		other := n.IP + ":8080"
		c.Any().Run("--name", n.Name, "--http", "/front-"+n.Name, "--env", "OTHER=http://"+other+"/back?env",
			"--capability", "http=http:request,http:domain:"+other, program)
	}
	const traced = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	for _, n := range c.Nodes() {
		for _, to := range c.Nodes() {
			r := request(t, http.MethodGet, "/front-"+to.Name+"?ask", nil)
			r.Header.Set("Traceparent", traced)
			if _, body := exchange(t, n, r); !strings.Contains(body, "HTTP_TRACEPARENT="+traced[:35]) {
				t.Errorf("through %s and then %s, the second guest lacks the trace:\n%s", n.Name, to.Name, body)
			}
		}
	}
}

// What follows a request on the same connection must never pass for another request.
func TestRequestsCannotBeSmuggled(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 1)
	c.Any().Run("--name", "app", "--http", "/app", guest.C(t, filepath.Join("testdata", "cgi.c")))
	const hidden = "GET /app?gone HTTP/1.1\r\nHost: x\r\n\r\n"
	long := strings.Repeat("x", 100_000)
	post := func(path string, length int, rest string) string {
		return fmt.Sprintf("POST %s HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n%s", path, length, rest)
	}
	for name, sent := range map[string]string{
		"two lengths":       post("/app?echo", 0, "Content-Length: 36\r\n\r\n"+hidden),
		"length and chunks": post("/app?echo", 5, "Transfer-Encoding: chunked\r\n\r\n24\r\n"+hidden+"\r\n0\r\n\r\n"),
		"odd chunks":        post("/app?echo", 0, "Transfer-Encoding: xchunked\r\n\r\n"+hidden),
		"unread body":       post("/app?count", len(long)+len(hidden), "\r\n"+long+hidden),
		"no route":          post("/none", len(hidden), "\r\n"+hidden),
		"short body":        post("/app?count", len(hidden), "\r\n"+hidden),
	} {
		conn, err := net.Dial("tcp", c.Any().IP+":8080")
		if err != nil {
			t.Fatal(err)
		}
		if err := conn.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
			t.Fatal(err)
		}
		const last = "GET /none HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
		if _, err := io.WriteString(conn, sent+last); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		got, _ := io.ReadAll(conn) // the server may reset the connection
		_ = conn.Close()
		if strings.Contains(string(got), "410 Gone") || !strings.HasPrefix(string(got), "HTTP/1.1 ") {
			t.Errorf("%s: the response is %.300q", name, got)
		}
	}
}

// A load balancer sends requests to a node until three health checks in a row have failed, like
// HAProxy.
func TestLeavingNodeServesUntilLoadBalancersHaveNoticed(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2)
	leaving := c.Nodes()[1]
	c.Any().Run("--name", "app", "--http", "/app", guest.C(t, filepath.Join("testdata", "cgi.c")))
	exited, checks, failed := make(chan int, 1), 0, 0
	for ; failed < 3; <-time.After(time.Second) { // the node's patience follows this pace
		if resp, body := exchange(t, leaving, request(t, http.MethodGet, "/app?count", nil)); resp.StatusCode != http.StatusOK {
			t.Errorf("after %d failed checks, a client gets status %d: %s", failed, resp.StatusCode, body)
		}
		status, _, err := leaving.Get("/readyz")
		if checks++; err != nil || status != http.StatusOK {
			failed++
		}
		if checks == 3 { // the node knows the balancer
			if failed > 0 {
				t.Fatalf("the node isn't ready: status %d, %v", status, err)
			}
			go func() { exited <- leaving.Leave(30 * time.Second) }()
		}
	}
	if code := <-exited; code != 0 {
		t.Errorf("the node exited with code %d", code)
	}
}
