//go:build all

//test:warmup

package runtime

import (
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// handlers returns the same handler for HTTP requests in each language.
func handlers(t *testing.T, e *Engine) map[string]*Module {
	t.Helper()
	return map[string]*Module{
		"Go":             compile(t, e, guest.Go(t, "testdata/handler/go", "-buildmode=c-shared")),
		"C":              compile(t, e, guest.C(t, "testdata/handler/c/main.c", "-mexec-model=reactor")),
		"Rust":           compile(t, e, guest.Rust(t, "testdata/handler/rust/main.rs", "--crate-type=cdylib")),
		"AssemblyScript": compile(t, e, guest.AssemblyScript(t, "testdata/handler/as/main.ts", "--exportStart", "_initialize")),
	}
}

// handle lets a new guest answer a request.
func handle(t *testing.T, e *Engine, m *Module, r *http.Request) (Exit, *httptest.ResponseRecorder, string) {
	t.Helper()
	answer, out := httptest.NewRecorder(), &strings.Builder{}
	i, err := e.Instantiate(t.Context(), m, Spec{MemoryLimit: 64 * mib, Stdout: out, Stderr: out, Request: r, Response: answer})
	if err != nil {
		t.Fatal(err)
	}
	return i.Run(t.Context()), answer, out.String()
}

// The body is larger than the buffers of the guests, so it has to be streamed.
func TestHandlersAnswerHTTPRequests(t *testing.T) {
	e := newEngine(t)
	sent := strings.Repeat("0123456789", 50_000)
	for language, m := range handlers(t, e) {
		if language == "Go" { // compiling it takes much longer than anything else here
			testLikeServer(t, e, m)
		}
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			r := httptest.NewRequest(http.MethodPost, "/echo?a=b", strings.NewReader(sent))
			r.Header.Set("X-Ask", "why?")
			r.Trailer = http.Header{"X-Sum": {"1", "2"}}
			exit, answer, out := handle(t, e, m, r)
			if exit != (Exit{HasCode: true}) {
				t.Errorf("%+v\n%s", exit, out)
			}
			if language != "Rust" && out != "initialized\n" { // Rust has nothing that runs before
				t.Errorf("it prints %q", out)
			}
			const head = "POST /echo?a=b example.com 192.0.2.1:1234 500000 1\n"
			body := answer.Body.String()
			if answer.Code != 201 || answer.Header().Get("X-Asked") != "why?" || body != head+sent {
				t.Errorf("status %d, header %v, %d bytes: %.100s", answer.Code, answer.Header(), len(body), body)
			}
			got := answer.Result().Trailer
			if (language == "Go" || language == "Rust") && !reflect.DeepEqual(got, r.Trailer) {
				t.Errorf("the trailers are %v, want %v", got, r.Trailer)
			}
		})
	}
}

// testLikeServer checks that Go handlers behave like those of a server.
func testLikeServer(t *testing.T, e *Engine, m *Module) {
	t.Helper()
	for path, want := range map[string]struct {
		exit Exit
		code int
		body string
	}{
		"/none":    {Exit{HasCode: true}, 200, ""},
		"/empty":   {Exit{HasCode: true}, 204, ""},
		"/slow":    {Exit{HasCode: true}, 200, "done\n"},
		"/a/b":     {Exit{HasCode: true}, 404, "404 page not found\n"},
		"/%6eone/": {Exit{HasCode: true}, 404, "404 page not found\n"},
		"/panic":   {Exit{HasCode: true, Code: 2}, 200, ""},
	} {
		exit, answer, out := handle(t, e, m, httptest.NewRequest(http.MethodGet, path, nil))
		if exit != want.exit || answer.Code != want.code || answer.Body.String() != want.body {
			t.Errorf("%s: %+v, status %d, %q\n%s", path, exit, answer.Code, answer.Body, out)
		}
	}
	secure := httptest.NewRequest(http.MethodGet, "/page", nil)
	secure.Header.Set("X-Forwarded-Proto", "https")
	exit, answer, out := handle(t, e, m, secure)
	kind := answer.Header().Get("Content-Type")
	if answer.Code != 200 || answer.Body.String() != "<!doctype html>secure: true" || kind != "text/html; charset=utf-8" {
		t.Errorf("%+v, status %d, %q, %q\n%s", exit, answer.Code, kind, answer.Body, out)
	}
}

func TestHandlersAreNoCommands(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.C(t, "testdata/handler/c/main.c", "-mexec-model=reactor"))
	_, err := e.Instantiate(t.Context(), m, Spec{MemoryLimit: mib})
	if err == nil || !strings.Contains(err.Error(), "run it with --http") {
		t.Error(err)
	}
}

func TestGuestsCannotHoardTrailers(t *testing.T) {
	x := &handling{response: httptest.NewRecorder()}
	field := []string{"X-Large", strings.Repeat("x", maxHeader/4)}
	for n := range 5 {
		if err := x.addTrailers(field); (err != nil) != (n > 2) {
			t.Errorf("call %d: %v", n+1, err)
		}
	}
	if kept := len(x.response.Header()[http.TrailerPrefix+"X-Large"]); kept != 3 {
		t.Errorf("the host keeps %d trailers", kept)
	}
}
