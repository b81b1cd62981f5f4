//go:build all

package runtime

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// The body is larger than what the host buffers, so it has to flow in both directions at once.
func TestComponentsAnswerHTTPRequests(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.ComponentC(t, "testdata/components/handler.c"))
	sent := strings.Repeat("0123456789", 50_000)
	trailer := http.Header{"X-Sum": {"1", "2"}}
	for path, noAnswer := range map[string]string{
		"/a?b=c": "", "/none": "it did not set a response", "/partial": "its response is incomplete: unexpected EOF",
	} {
		answer := httptest.NewRecorder()
		var out strings.Builder
		r := httptest.NewRequest(http.MethodPost, path, strings.NewReader(sent))
		r.Trailer = trailer
		i, err := e.Instantiate(t.Context(), m, Spec{MemoryLimit: 16 * mib, Stdout: &out, Response: answer, Request: r})
		if err != nil {
			t.Fatal(err)
		}
		if exit := i.Run(t.Context()); exit != (Exit{HasCode: true, NoAnswer: noAnswer}) {
			t.Errorf("%s: %+v", path, exit)
		}
		if out.String() != "request 1\n" {
			t.Errorf("%s: the guest prints %q", path, &out)
		}
		if path == "/none" {
			continue
		}
		if answer.Code != 201 || answer.Header().Get("X-Path") != path || answer.Body.String() != sent {
			t.Errorf("%s: status %d, header %v, %d bytes", path, answer.Code, answer.Header(), answer.Body.Len())
		}
		if got := answer.Result().Trailer; noAnswer == "" && !reflect.DeepEqual(got, trailer) {
			t.Errorf("%s: the trailers are %v, want %v", path, got, trailer)
		}
	}
}

func TestComponentsSeeWhatTheClientUsed(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.ComponentC(t, "testdata/components/handler.c"))
	r := httptest.NewRequest(http.MethodGet, "/describe", http.NoBody)
	r.URL.Scheme, r.URL.Host = "https", "public.test:8443"
	r.Header = http.Header{}
	want := "request 1\nscheme 1\nauthority public.test:8443\n"
	for n := range 20 {
		name := fmt.Sprintf("X-Field-%02d", n)
		r.Header[name] = []string{"b", "a"}
		want += fmt.Sprintf("%[1]s: b\n%[1]s: a\n", strings.ToLower(name))
	}
	var out strings.Builder
	answer := httptest.NewRecorder()
	i, err := e.Instantiate(t.Context(), m, Spec{MemoryLimit: 16 * mib, Stdout: &out, Response: answer, Request: r})
	if err != nil {
		t.Fatal(err)
	}
	if exit := i.Run(t.Context()); exit != (Exit{HasCode: true}) || out.String() != want {
		t.Errorf("%+v, the guest prints\n%s", exit, &out)
	}
	if kind, set := answer.Header()["Content-Type"]; !set || kind != nil {
		t.Errorf("the server may guess the type of the body: %v", answer.Header())
	}
}

func TestCGIProgramsSeeWhatTheClientUsed(t *testing.T) {
	for at, want := range map[string][4]string{
		"http://a.test":        {"a.test", "80", "", "a.test"},
		"https://a.test":       {"a.test", "443", "on", "a.test"},
		"https://a.test:8443":  {"a.test", "8443", "on", "a.test:8443"},
		"http://[fd00::1]:81":  {"[fd00::1]", "81", "", "[fd00::1]:81"},
		"https://[fd00::1]":    {"[fd00::1]", "443", "on", "[fd00::1]"},
		"http://192.0.2.1:080": {"192.0.2.1", "080", "", "192.0.2.1:080"},
	} {
		env := cgiVariables(httptest.NewRequest(http.MethodGet, at+"/", http.NoBody))
		if got := [4]string{env["SERVER_NAME"], env["SERVER_PORT"], env["HTTPS"], env["HTTP_HOST"]}; got != want {
			t.Errorf("%s: %q, want %q", at, got, want)
		}
	}
}

// received tells a test when the client gets a part of the body.
type received struct {
	*httptest.ResponseRecorder

	parts chan string
}

func (r received) Write(b []byte) (int, error) {
	r.parts <- string(b)
	return len(b), nil
}

func TestResponsesArriveWhileTheGuestComputes(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.ComponentC(t, "testdata/components/handler.c"))
	answer := received{httptest.NewRecorder(), make(chan string, 1)}
	i, err := e.Instantiate(t.Context(), m, Spec{
		MemoryLimit: 16 * mib, Response: answer, Request: httptest.NewRequest(http.MethodPost, "/busy", strings.NewReader("hello")),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, leave := context.WithCancel(t.Context())
	go func() {
		if part := <-answer.parts; part != "hello" {
			t.Errorf("the client has received %q", part)
		}
		leave()
	}()
	if exit := i.Run(ctx); !exit.Interrupted {
		t.Errorf("%+v", exit)
	}
}

func TestGuestsThatFailSoonHaveSentNothing(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.ComponentC(t, "testdata/components/handler.c"))
	answer := httptest.NewRecorder()
	i, err := e.Instantiate(t.Context(), m, Spec{
		MemoryLimit: 16 * mib, Response: answer, Request: httptest.NewRequest(http.MethodPost, "/partial", http.NoBody),
	})
	if err != nil {
		t.Fatal(err)
	}
	if exit := i.Run(t.Context()); exit.NoAnswer == "" || answer.Code != http.StatusOK { // the recorder's default
		t.Errorf("%+v, status %d", exit, answer.Code)
	}
}

// Each body takes up to 128 KiB of the host's memory, and each request up to 64 KiB.
func TestComponentsCannotHoardMemoryOfTheHost(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.ComponentC(t, "testdata/components/handler.c"))
	var out strings.Builder
	i, err := e.Instantiate(t.Context(), m, Spec{
		MemoryLimit: 16 * mib, Stdout: &out,
		Response: httptest.NewRecorder(), Request: httptest.NewRequest(http.MethodGet, "/hoard", nil),
	})
	if err != nil {
		t.Fatal(err)
	}
	if exit := i.Run(t.Context()); !strings.Contains(exit.Trap, "have more than") || out.String() != "request 1\nbodies 16\n" {
		t.Errorf("%+v, %q", exit, &out)
	}
}

func TestCGIOutputBecomesAResponse(t *testing.T) {
	for name, c := range map[string]struct {
		printed string
		status  int
		body    string
		err     string
	}{
		"usual":        {"Content-Type: text/plain\n\nhi", 200, "hi", ""},
		"CRLF":         {"Status: 404 Not Found\r\nContent-Type: a/b\r\n\r\n\r\nhi", 404, "\r\nhi", ""},
		"redirect":     {"Location: /there\n\n", 302, "", ""},
		"no headers":   {"hi\n", 0, "", "hi"},
		"no line":      {"hi", 0, "", "no CGI headers"},
		"nothing":      {"", 0, "", "no response"},
		"only a body":  {"\nhi", 0, "", "Content-Type"},
		"wrong status": {"Status: 99\n\n", 0, "", "Status"},
		"informal":     {"Status: 101 Switching Protocols\n\n", 0, "", "Status"},
		"bad name":     {"A b: c\n\n", 0, "", "A b"},
		"bad value":    {"A: b\rSet-Cookie: c\n\n", 0, "", "Set-Cookie"},
		"endless":      {strings.Repeat("x", 2*maxCGIHead), 0, "", "exceed"},
		"many":         {strings.Repeat("A: b\n", maxCGIHead), 0, "", "exceed"},
	} {
		for _, piece := range []int{1, 3, 1 << 20} {
			w := httptest.NewRecorder()
			r := &cgiResponse{to: w}
			for rest := c.printed; rest != "" && r.err == nil; {
				n := min(piece, len(rest))
				_, _ = r.Write([]byte(rest[:n])) // Finish returns the error
				rest = rest[n:]
			}
			err := r.Finish(true, true)
			if c.err != "" {
				if err == nil || !strings.Contains(err.Error(), c.err) || r.begun {
					t.Errorf("%s: %v, want an error about %q", name, err, c.err)
				}
				continue
			}
			if err != nil || w.Code != c.status || w.Body.String() != c.body {
				t.Errorf("%s: status %d, body %q, %v", name, w.Code, w.Body, err)
			}
		}
	}
}

func TestComponentsLearnWhetherTheirRequestsWereSent(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.ComponentC(t, "testdata/components/client3.c"))
	live := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(io.Discard, r.Body); err == nil {
			w.Header().Set(http.TrailerPrefix+"X-Sum", "5")
			_, _ = w.Write([]byte("hello"))
		}
	}))
	t.Cleanup(live.Close)
	closed := httptest.NewServer(nil)
	closed.Close()
	for url, outcome := range map[string]string{
		live.URL: "response: 5 bytes, trailers 0,1\nrequest: sent ok\n", closed.URL: "response: none\nrequest: sent failed\n",
	} {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.Header.Set("To", strings.TrimPrefix(url, "http://"))
		var out strings.Builder
		i, err := e.Instantiate(t.Context(), m, Spec{
			MemoryLimit: 16 * mib, Stdout: &out, Response: httptest.NewRecorder(), Request: r,
			Session: newEngines().session(t, "guest", everything...),
		})
		if err != nil {
			t.Fatal(err)
		}
		want := "same name: 1\ndelete an impossible name: 1,0\nadd an impossible name: 1,0\n" +
			"add a long value: 1,3\nchange the options: 1,1\ninvalid parts: 1111\n" + outcome +
			"incomplete request: response none\nincomplete request: sent failed\noptions: 0\ndropped request: sent failed\n"
		if exit := i.Run(t.Context()); exit != (Exit{HasCode: true}) || out.String() != want {
			t.Errorf("%+v\n%s", exit, &out)
		}
	}
}
