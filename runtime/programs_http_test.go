//go:build all

//test:warmup

package runtime

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// Programs that use packages of others, as on any other platform.

// Hono is a web framework for JavaScript.
//
//test:native
func TestHonoCallsOtherServers(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.JavaScript(t, "testdata/programs/web.js"))
	checkAnswers(t, e, m, newAPI(t), []answer{
		{http.MethodPost, "/convert", `{"n": 21}`, `{"status":200,"n":42}`},
		{http.MethodGet, "/login", "", "302 /home sid=abc; HttpOnly"},
		{http.MethodGet, "/many", "", "100"},
		{http.MethodGet, "/events", "", "data: 0\n\ndata: 1\n\ndata: 2"},
		{http.MethodGet, "/nobody", "", "TypeError"},
	})
	// The engine sets this status, and ends without a body.
	if status, got := ask(t, e, m, Spec{}, http.MethodGet, "/throw", ""); status != 500 || got != "" {
		t.Errorf("a handler that throws answers with status %d, %q", status, got)
	}
}

// This handler uses the interfaces of WASI without a library.
//
//test:large
func TestLargeQuickJSProgramCallsOtherServers(t *testing.T) {
	onlyLarge(t)
	e := newEngine(t)
	m := compile(t, e, guest.QuickJS(t, "testdata/programs/quickjs"))
	checkAnswers(t, e, m, newAPI(t), []answer{{http.MethodGet, "/", "", `{"n":42}`}})
}

func TestGoProgramsCallOtherServers(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.Go(t, "testdata/programs/go", "-buildmode=c-shared"))
	checkAnswers(t, e, m, newAPI(t), []answer{
		{http.MethodPost, "/proxy/double", `{"n": 21}`, `{"n":42}`}, // httputil.ReverseProxy
		{http.MethodGet, "/login", "", "302 sid=abc; HttpOnly 200"},
	})
	checkAnswers(t, e, m, serveGRPC(t), []answer{
		{http.MethodGet, "/grpc", "", "Hello gRPC!, invalid_argument: the name is missing"},
	})
}

//test:large
func TestLargeRustProgramCallsGRPCServers(t *testing.T) {
	onlyLarge(t)
	target := t.TempDir()
	script := exec.CommandContext(t.Context(), "bash", "-exc", `rustup target add wasm32-wasip2
		cargo build --locked --release --target wasm32-wasip2 --target-dir "$0"`, target)
	script.Dir = "testdata/programs/rust"
	if out, err := script.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	e := newEngine(t)
	checkAnswers(t, e, compile(t, e, filepath.Join(target, "wasm32-wasip2", "release", "grpc.wasm")), serveGRPC(t), []answer{
		{http.MethodGet, "/", "", "Hello tonic!, InvalidArgument: the name is missing"},
	})
}

type answer struct{ method, path, body, want string }

func checkAnswers(t *testing.T, e *Engine, m *Module, backend string, answers []answer) {
	t.Helper()
	spec := Spec{Session: newEngines().session(t, "guest", everything...)}
	for _, a := range answers {
		if status, got := ask(t, e, m, spec, a.method, a.path+"?backend="+backend, a.body); status != 200 || got != a.want {
			t.Errorf("%s: status %d, %s", a.path, status, got)
		}
	}
}

// newAPI starts a server that the programs call.
func newAPI(t *testing.T) string {
	t.Helper()
	mux := http.NewServeMux()
	mux.HandleFunc("POST /double", func(w http.ResponseWriter, r *http.Request) {
		var number struct {
			N int `json:"n"`
		}
		err := json.NewDecoder(r.Body).Decode(&number)
		if err != nil || r.ContentLength < 0 {
			http.Error(w, fmt.Sprintf("length %d, %v", r.ContentLength, err), http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"n":%d}`, 2*number.N)
	})
	mux.HandleFunc("/login", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Set-Cookie", "sid=abc; HttpOnly")
		http.Redirect(w, r, "/home", http.StatusFound)
	})
	mux.HandleFunc("/home", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("/events", func(w http.ResponseWriter, _ *http.Request) {
		for n := range 3 {
			fmt.Fprintf(w, "data: %d\n\n", n)
			_ = http.NewResponseController(w).Flush()
		}
	})
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	return s.URL
}

// serveGRPC starts a server with the method test.Greeter.Greet.
func serveGRPC(t *testing.T) string {
	t.Helper()
	greet := func(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		name := &wrapperspb.StringValue{}
		if err := decode(name); err != nil {
			return nil, err
		}
		if name.GetValue() == "" {
			return nil, status.Error(codes.InvalidArgument, "the name is missing")
		}
		return wrapperspb.String("Hello " + name.GetValue() + "!"), nil
	}
	s := grpc.NewServer()
	s.RegisterService(&grpc.ServiceDesc{
		ServiceName: "test.Greeter", HandlerType: (*any)(nil), Methods: []grpc.MethodDesc{{MethodName: "Greet", Handler: greet}},
	}, nil)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		if err := s.Serve(l); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
			t.Error(err)
		}
	}()
	t.Cleanup(s.Stop)
	return "http://" + l.Addr().String()
}
