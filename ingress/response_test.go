package ingress

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// guests answers all requests.
type guests http.HandlerFunc

func (g guests) Serve(_ string, w http.ResponseWriter, r *http.Request) error {
	g(w, r)
	return nil
}

// serve returns a client of a server with one instance.
func serve(t *testing.T, cfg Config, answer guests) *http.Client {
	t.Helper()
	ln := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
	stop := listen(t, cfg, answer, ln)
	transport := &http.Transport{DialContext: ln.dial}
	t.Cleanup(func() {
		transport.CloseIdleConnections()
		stop()
	})
	return &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse
	}}
}

// listen runs a server with one instance. The caller must stop it.
func listen(t *testing.T, cfg Config, answer guests, ln net.Listener) (stop func()) {
	t.Helper()
	cfg.NodeID, cfg.Log = "n", slog.New(slog.DiscardHandler)
	if cfg.Guests == nil {
		cfg.Guests = answer
	}
	cfg.Obey = func(context.Context, *pb.Fence) error { return nil }
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	_, err = s.SetRoutes(t.Context(), &pb.SetRoutesRequest{Routes: []*pb.Route{{
		Route: &pb.HTTPRoute{Path: "/"}, Targets: []*pb.RouteTarget{{InstanceId: "i", NodeId: "n"}},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- s.Run(ctx, ln) }()
	return func() {
		cancel()
		if err := <-served; err != nil {
			t.Error(err)
		}
	}
}

// pipes is a listener in memory, because tests can only change the time for these connections.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (p *pipes) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	p.conns <- server
	return client, nil
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error {
	close(p.closed)
	return nil
}

func (p *pipes) Addr() net.Addr { return &net.TCPAddr{} }

// A client must not wait for the body to learn that the response has begun.
func TestResponsesBeginBeforeTheirBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		read := make(chan struct{})
		client := serve(t, Config{}, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/event-stream")
			w.WriteHeader(http.StatusOK)
			<-read
		})
		resp, err := client.Get("http://guest.test/")
		if err != nil {
			t.Fatal(err)
		}
		close(read)
		_ = resp.Body.Close()
	})
}

// The type was missing if the header was sent before the body began.
func TestTypeIsGuessedFromALateBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := serve(t, Config{}, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusOK)
			time.Sleep(time.Second)
			_, _ = io.WriteString(w, "hello")
		})
		resp, err := client.Get("http://guest.test/")
		if err != nil {
			t.Fatal(err)
		}
		if got := resp.Header.Get("Content-Type"); got != "text/plain; charset=utf-8" {
			t.Errorf("the type is %q", got)
		}
		_ = resp.Body.Close()
	})
}

// The end of a response is written when the guest returns.
func TestResponsesMayPauseBeforeTheirEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := serve(t, Config{}, func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, "hello")
			time.Sleep(5 * maxPause)
		})
		resp, err := client.Get("http://x/")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = resp.Body.Close() }()
		if body, err := io.ReadAll(resp.Body); err != nil || string(body) != "hello" {
			t.Errorf("%q, %v", body, err)
		}
	})
}

// A client that closes only its side of the connection is gone, too.
func TestGuestsDoNotWriteToClientsThatAreGone(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	stop := listen(t, Config{}, func(w http.ResponseWriter, _ *http.Request) {
		_, err := w.Write(make([]byte, 64<<20))
		ended <- err
	}, ln)
	defer stop()
	conn, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(make([]byte, 1)); err != nil { // the guest is writing now
		t.Fatal(err)
	}
	if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-ended:
		if err == nil {
			t.Error("the whole response was written")
		}
	case <-time.After(maxPause / 2):
		t.Error("the guest is still writing")
	}
}

func TestClientsCannotForceTraces(t *testing.T) {
	const parent = "00-00000000000000000000000000000001-b7ad6b7169203331-"
	for _, test := range []struct {
		name         string
		node, proxy  bool
		ratio        float64
		flags        string
		wantRecorded bool
	}{
		{"client", false, false, 0, "01", false},
		{"unsampled client", false, false, 1, "00", true},
		{"node", true, false, 0, "01", true},
		{"proxy", false, true, 0, "01", true},
		{"unsampled proxy", false, true, 1, "00", false},
	} {
		spans := tracetest.NewSpanRecorder()
		provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans),
			sdktrace.WithSampler(sdktrace.ParentBased(sdktrace.TraceIDRatioBased(test.ratio))))
		s := &Server{cfg: Config{Tracer: provider.Tracer(""), IsNode: func(netip.Addr) bool { return test.node }}}
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Traceparent", parent+test.flags)
		r, span := s.traced(r, &route{}, test.proxy)
		span.End()
		sent := http.Header{}
		propagation.TraceContext{}.Inject(r.Context(), propagation.HeaderCarrier(sent))
		recorded := len(spans.Ended()) == 1
		if recorded != test.wantRecorded || !strings.HasPrefix(sent.Get("Traceparent"), parent[:35]) {
			t.Errorf("%s: recorded %v, and the trace is %s", test.name, recorded, sent.Get("Traceparent"))
		}
	}
}
