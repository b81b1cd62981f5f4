package web

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/internal/freeport"
	"github.com/wasmatrix/wasmatrix/logging/tracing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func TestEveryViewWorksWithoutJavaScript(t *testing.T) {
	c := someCluster()
	c.happen(
		&pb.Event{
			EventId:    "a/1",
			Type:       "instance.crashed",
			InstanceId: "i2",
			Name:       "job",
			NodeId:     "id-b",
			Details:    map[string]string{"error": "exit code 3"},
			Time:       timestamppb.New(noon),
		},
	)
	c.write("i1", "stdout", []byte("it says this"))
	base := serve(t, c)
	for path, wanted := range map[string][]string{
		"/": {"Served by node <bdi>b</bdi>", "<bdi>tests</bdi>", "<title>Overview · tests · wasmatrix</title>",
			`href="/nodes/a"`, ">draining<", "1 instance crashed", "instance.crashed", "exit code 3"},
		"/instances":                       {">web<", "1–1 of 1"},
		"/instances?status=all":            {">web<", ">job<", "exit code 3", "1–2 of 2"},
		"/instances?status=crashed":        {">job<"},
		"/instances?q=WE":                  {">web<"},
		"/instances?q=nothing":             {"No matching instances."},
		"/instances?status=all&sort=-name": {`aria-sort="descending"`},
		"/instances/i1":                    {"GET /api/users", "it says this", "&lt;&amp;&gt;", "No capabilities granted."},
		"/instances/i2":                    {"exit code 3", "instance.crashed", `data-state="crashed"`},
		"/nodes":                           {"disk=ssd", ">draining<"},
		"/nodes/a":                         {"10.0.0.1:7401", ">web<"},
		"/providers":                       {"raft:", "3.5/s", "p50 1 ms"},
		"/routes":                          {"*.example.com/api", `href="/instances?name=web"`, "12.5/s", "30/min", "20 ms", ">11/s<"},
		"/routes?route=*.example.com/api":  {"GET /api/users", "the guest failed: exit code 1", ">502<"},
		"/routes?route=/none":              {"No running instance serves this route.", "No requests have failed lately."},
		"/events":                          {"instance.crashed", "crashed: <bdi>exit code 3"},
		"/events?type=node":                {"No matching events."},
	} {
		resp, body := get(t, base+path)
		if resp.StatusCode != http.StatusOK || !strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html") {
			t.Errorf("%s: %d %v", path, resp.StatusCode, resp.Header)
		}
		for _, want := range wanted {
			if !strings.Contains(body, want) {
				t.Errorf("%s: no %q in %s", path, want, body)
			}
		}
	}
}

func TestInstancePageShowsTheSchedule(t *testing.T) {
	c := someCluster()
	c.instances[0].Spec.Schedule = "30 4 * * MON"
	c.instances[0].ScheduledRuns = &pb.ScheduledRuns{
		NextAt: timestamppb.New(noon), LastStartedAt: timestamppb.New(noon), LastResult: pb.RunResult_RUN_RESULT_FAILED,
		LastError: "exit code <3>", Succeeded: 7000, Failed: 2, Skipped: 1,
	}
	_, body := get(t, serve(t, c)+"/instances/i1")
	for _, want := range []string{
		"30 4 * * MON", "next run", "<dd>failed, ", "exit code &lt;3&gt;", "7,000 succeeded, 2 failed, 1 skipped",
	} {
		if !strings.Contains(body, want) {
			t.Errorf("no %q in %s", want, body)
		}
	}
}

func TestOverviewHasNoChartsBeforeTheFirstSample(t *testing.T) {
	resp, body := get(t, serve(t, &plainCluster{})+"/")
	if resp.StatusCode != http.StatusOK || strings.Contains(body, "<figure") {
		t.Errorf("%d %s", resp.StatusCode, body)
	}
	if resp, body := get(t, serve(t, someCluster())+"/"); resp.StatusCode != http.StatusOK || strings.Count(body, "<figure") != 8 {
		t.Errorf("with a sample: %d %s", resp.StatusCode, body)
	}
}

func TestInvalidURLsReturnAClearError(t *testing.T) {
	base := serve(t, someCluster())
	for path, want := range map[string]struct {
		code int
		word string
	}{
		"/instances/none":        {http.StatusNotFound, "no instance"},
		"/nodes/none":            {http.StatusNotFound, "no node"},
		"/instances/":            {http.StatusNotFound, "does not exist"},
		"/nothing":               {http.StatusNotFound, "does not exist"},
		"/instances?status=odd":  {http.StatusBadRequest, "status="},
		"/instances?sort=odd":    {http.StatusBadRequest, "sort="},
		"/instances?q=%ff":       {http.StatusNotFound, "not UTF-8"},
		"/live?view=/nothing":    {http.StatusBadRequest, "does not exist"},
		"/live?view=/instances/": {http.StatusBadRequest, "does not exist"},
	} {
		if resp, body := get(t, base+path); resp.StatusCode != want.code || !strings.Contains(body, want.word) {
			t.Errorf("%s: %d %s", path, resp.StatusCode, body)
		}
	}
}

func TestPageLoadsNothingFromOtherHosts(t *testing.T) {
	base := serve(t, someCluster())
	resp, body := get(t, base+"/")
	for header, want := range map[string]string{
		"Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " +
			"connect-src 'self'; base-uri 'none'; " +
			"form-action 'self'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types pieces",
		"X-Content-Type-Options":       "nosniff",
		"Referrer-Policy":              "same-origin",
		"Cross-Origin-Resource-Policy": "same-origin",
		"Cache-Control":                "no-store",
	} {
		if got := resp.Header.Get(header); got != want {
			t.Errorf("%s: %q, want %q", header, got, want)
		}
	}
	_, css := get(t, base+"/page.css")
	for _, foreign := range []string{
		"http://", "https://", `"//`, "style=", "javascript:", " onclick", " onload", "@import", "url(",
	} {
		if strings.Contains(body+css, foreign) {
			t.Errorf("the page or its style contains %q", foreign)
		}
	}
}

func TestAssetsOfThisBuildAreCacheable(t *testing.T) {
	base := serve(t, someCluster())
	for path, kind := range map[string]string{"/page.css": "text/css", "/page.js": "text/javascript", "/page.svg": "image/svg+xml"} {
		old, _ := get(t, base+path+"?another")
		resp, body := get(t, base+path+"?"+build)
		if !strings.HasPrefix(resp.Header.Get("Content-Type"), kind) || len(body) == 0 ||
			!strings.Contains(resp.Header.Get("Cache-Control"), "immutable") {
			t.Errorf("%s: %v", path, resp.Header)
		}
		if old.Header.Get("Cache-Control") != "no-store" {
			t.Errorf("%s of another build is cacheable: %v", path, old.Header)
		}
	}
}

func TestRequestsFromOtherSitesAreRejected(t *testing.T) {
	base := serve(t, someCluster())
	own := strings.TrimPrefix(base, "http://")
	_, port, _ := strings.Cut(own, ":")
	for name, c := range map[string]struct {
		host    string
		headers map[string]string
		code    int
	}{
		"by address":          {own, nil, http.StatusOK},
		"by localhost":        {"localhost:" + port, nil, http.StatusOK},
		"by a local name":     {"node1:" + port, nil, http.StatusOK},
		"by its own name":     {"b", nil, http.StatusOK},
		"by IPv6":             {"[::1]:" + port, nil, http.StatusOK},
		"by a foreign domain": {"evil.example.com:" + port, nil, http.StatusForbidden},
		"by a similar domain": {"localhost.example.com", nil, http.StatusForbidden},
		"from its own page":   {own, map[string]string{"Origin": base, "Sec-Fetch-Site": "same-origin"}, http.StatusOK},
		"from another page":   {own, map[string]string{"Origin": "https://evil.example.com"}, http.StatusForbidden},
		"from a file":         {own, map[string]string{"Origin": "null"}, http.StatusForbidden},
		"embedded elsewhere": {
			own, map[string]string{"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "no-cors"}, http.StatusForbidden,
		},
		"linked from elsewhere": {own, map[string]string{"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "navigate"}, http.StatusOK},
	} {
		req, err := http.NewRequest(http.MethodGet, base+"/v1/status", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		req.Host = c.host
		for key, value := range c.headers {
			req.Header.Set(key, value)
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if resp.StatusCode != c.code {
			t.Errorf("%s: %d, want %d", name, resp.StatusCode, c.code)
		}
	}
}

// The name may be that of a proxy, or in the operator's domain.
func TestNodeOnPublicAddressAcceptsAnyHostName(t *testing.T) {
	s := newServer(t, "127.0.0.1:0", someCluster())
	base := run(t, s)
	s.cfg.Addr = "10.0.0.1:7402"
	req, err := http.NewRequest(http.MethodGet, base+"/v1/status", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	req.Host = "node1.example.com:7402"
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Errorf("%d", resp.StatusCode)
	}
}

func TestNodeIsStartingUntilItFindsALeader(t *testing.T) {
	c := someCluster()
	c.setDown(rpc.Errorf(rpc.NoLeader, "election in progress"))
	base := serve(t, c)
	asked := func(path string) (int, string) {
		resp, body := get(t, base+path)
		return resp.StatusCode, body
	}
	for _, path := range []string{"/", "/v1/status", "/v1/members", "/v1/instances", "/v1/events", "/readyz"} {
		if code, body := asked(path); code != http.StatusServiceUnavailable || !strings.Contains(body, "starting") {
			t.Errorf("%s: %d %s", path, code, body)
		}
	}
	c.setDown(nil)
	if code, _ := asked("/v1/status"); code != http.StatusOK {
		t.Errorf("with a leader: %d", code)
	}
	c.setDown(rpc.Errorf(rpc.NoLeader, "election in progress"))
	if code, body := asked(
		"/v1/status",
	); code != http.StatusServiceUnavailable || strings.Contains(body, "starting") ||
		!strings.Contains(body, "election in progress") {
		t.Errorf("after the leader was lost: %d %s", code, body)
	}
}

// Monitoring may rely on the HTTP status, and people need to know what is left.
func TestStatusWithoutALeaderIsAnErrorThatContainsTheStatus(t *testing.T) {
	c := someCluster()
	c.status = &pb.GetClusterStatusResponse{
		Warnings: []string{"start n2"}, Copy: &pb.Copy{NodeName: "n1", SilentNodes: []*pb.SilentNode{{Name: "n2"}}},
	}
	base := serve(t, c)
	resp, body := get(t, base+"/v1/status")
	var got struct {
		api.Error

		Status api.Status `json:"status"`
	}
	if err := json.Unmarshal([]byte(body), &got); err != nil || resp.StatusCode != http.StatusServiceUnavailable ||
		got.ErrorCode != string(rpc.NoLeader) || got.Status.Copy.Node != "n1" || got.Status.Instances["running"] != 1 {
		t.Errorf("%d %s, %v", resp.StatusCode, body, err)
	}
	if missing := resp.Header.Get(missingHeader); missing != "n2" {
		t.Errorf("the missing nodes are %q", missing)
	}
	if resp, body := get(t, base+"/readyz"); resp.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("/readyz: %d %s", resp.StatusCode, body)
	}
	if resp, body := get(t, base+"/"); resp.StatusCode != http.StatusOK || !strings.Contains(body, "start n2") {
		t.Errorf("the page: %d %s", resp.StatusCode, body)
	}
}

func TestNodeThatHasJoinedIsNotStarting(t *testing.T) {
	c := someCluster()
	c.setDown(rpc.Errorf(rpc.NoLeader, "election in progress"))
	s := newServer(t, "127.0.0.1:0", c)
	s.Met()
	base := run(t, s)
	if resp, body := get(
		t,
		base+"/readyz",
	); resp.StatusCode != http.StatusServiceUnavailable || strings.Contains(body, "starting") ||
		!strings.Contains(body, "election in progress") {
		t.Errorf("before any request: %d %s", resp.StatusCode, body)
	}
}

func TestSameErrorIsShownOnlyOnce(t *testing.T) {
	_, body := get(t, serve(t, someCluster())+"/instances/none")
	if n := strings.Count(body, "no instance"); n != 1 {
		t.Errorf("shown %d times:\n%s", n, body)
	}
}

// The HTTP port opens before the node serves gRPC.
func TestNodeIsStartingUntilItsRPCPortAnswers(t *testing.T) {
	for name, accepts := range map[string]bool{"nobody listens": false, "nobody answers": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ln, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			if accepts {
				t.Cleanup(func() { _ = ln.Close() })
			} else if err := ln.Close(); err != nil {
				t.Fatal(err)
			}
			base := run(t, over(t, "127.0.0.1:0", ln.Addr().String()))
			for _, path := range []string{"/", "/readyz"} {
				if resp, body := get(t, base+path); resp.StatusCode < 500 || !strings.Contains(body, "starting") {
					t.Errorf("%s: %d %s", path, resp.StatusCode, body)
				}
			}
			if resp, _ := get(t, base+"/healthz"); resp.StatusCode != http.StatusOK {
				t.Errorf("not healthy: %d", resp.StatusCode)
			}
		})
	}
}

func TestHealthChecksWorkDuringOverload(t *testing.T) {
	c := &plainCluster{hold: make(chan struct{})}
	s := newServer(t, "127.0.0.1:0", c)
	s.requests = &rpc.Limit{PerAddr: 1, Total: 2}
	base := run(t, s)
	ctx, cancel := context.WithCancel(t.Context())
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/v1/members", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	held := make(chan struct{})
	go func() {
		defer close(held)
		if resp, err := http.DefaultClient.Do(req); err == nil {
			_ = resp.Body.Close()
		}
	}()
	<-c.hold
	resp, body := get(t, base+"/v1/status")
	if resp.StatusCode != http.StatusTooManyRequests || resp.Header.Get("Retry-After") == "" ||
		decode[api.Error](t, body).ErrorCode != "RESOURCE_EXHAUSTED" {
		t.Errorf("%d %v %s", resp.StatusCode, resp.Header, body)
	}
	if !freeport.OneAddress() {
		other := &http.Client{Transport: &http.Transport{
			DialContext: (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}).DialContext, DisableKeepAlives: true,
		}}
		if resp, err := other.Get(base + "/v1/status"); err != nil || resp.StatusCode != http.StatusOK || resp.Body.Close() != nil {
			t.Errorf("from another address: %v, %v", resp, err)
		}
	}
	for _, path := range []string{"/healthz", "/readyz", "/metrics"} {
		if resp, body := get(t, base+path); resp.StatusCode != http.StatusOK {
			t.Errorf("%s: %d %s", path, resp.StatusCode, body)
		}
	}
	cancel()
	<-held
}

func TestMetricsComeFromTheGatherer(t *testing.T) {
	resp, body := get(t, serve(t, &plainCluster{})+"/metrics")
	if resp.StatusCode != http.StatusOK || !strings.Contains(body, "wasmatrix_test 7") || strings.Contains(body, "go_goroutines") {
		t.Errorf("%d %s", resp.StatusCode, body)
	}
}

func TestResponseHasTheCorrelationID(t *testing.T) {
	base := serve(t, &plainCluster{})
	for given, kept := range map[string]bool{"abc-1": true, "": false, "two words": false, strings.Repeat("x", 200): false} {
		req, err := http.NewRequest(http.MethodGet, base+"/v1/status", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set(tracing.CorrelationHeader, given)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if got := resp.Header.Get(tracing.CorrelationHeader); got == "" || (got == given) != kept || resp.StatusCode != http.StatusOK {
			t.Errorf("given %q: %d %q", given, resp.StatusCode, got)
		}
	}
}

func TestSlowHeadersTimeOut(t *testing.T) {
	s := newServer(t, "127.0.0.1:0", &plainCluster{})
	s.http.ReadHeaderTimeout = 50 * time.Millisecond
	run(t, s)
	conn, err := net.Dial("tcp", s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost:"); err != nil {
		t.Fatal(err)
	}
	if err := conn.SetReadDeadline(time.Now().Add(5 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, conn); err != nil {
		t.Errorf("no timeout: %v", err)
	}
}

func TestCloseFreesThePort(t *testing.T) {
	s := newServer(t, "127.0.0.1:0", &plainCluster{})
	if s.Addr() != nil || s.Close() != nil {
		t.Error("a new server has an address or can't be closed")
	}
	if err := s.Run(t.Context()); err == nil {
		t.Error("Run succeeded without Listen")
	}
	if err := s.Listen(); err != nil {
		t.Fatal(err)
	}
	addr := s.Addr().String()
	if err := newServer(
		t,
		addr,
		&plainCluster{},
	).Listen(); err == nil || !strings.Contains(err.Error(), "http port") ||
		!strings.Contains(err.Error(), addr) {
		t.Errorf("a taken port: %v", err)
	}
	for range 2 {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
	again := newServer(t, addr, &plainCluster{})
	base := run(t, again)
	if resp, _ := get(t, base+"/healthz"); resp.StatusCode != http.StatusOK {
		t.Errorf("%d", resp.StatusCode)
	}
}
