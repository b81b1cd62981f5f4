//go:build all

//test:warmup

package runtime

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

const examples = "../examples/"

// ask sends a request to a new guest, and returns the status and body of the response.
func ask(t *testing.T, e *Engine, m *Module, s Spec, method, path, body string) (int, string) {
	t.Helper()
	answer := httptest.NewRecorder()
	s.Request, s.Response = httptest.NewRequest(method, path, strings.NewReader(body)), answer
	respond(t.Context(), t, e, m, s)
	return answer.Code, strings.TrimSpace(answer.Body.String())
}

// respond lets a new guest answer the request in s.
func respond(ctx context.Context, t *testing.T, e *Engine, m *Module, s Spec) {
	t.Helper()
	out := &strings.Builder{}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(out)
		}
	})
	s.MemoryLimit, s.Stdout, s.Stderr = 256*mib, out, out
	i, err := e.Instantiate(ctx, m, s)
	if err != nil {
		t.Fatal(err)
	}
	if exit := i.Run(ctx); exit != (Exit{HasCode: true}) {
		t.Errorf("%s %s: %+v", s.Request.Method, s.Request.URL, exit)
	}
}

func TestNotesAreKept(t *testing.T) {
	e := newEngine(t)
	testNotes(t, e, compile(t, e, guest.Go(t, examples+"notes/go", "-buildmode=c-shared")))
}

func testNotes(t *testing.T, e *Engine, m *Module) {
	t.Helper()
	spec := Spec{Session: newEngines().session(t, "notes", "kv=kv:read,kv:write,kv:delete")}
	for _, c := range []struct {
		method, path, body string
		status             int
		want               string
	}{
		{http.MethodGet, "/notes", "", 200, `[]`},
		{http.MethodPut, "/notes/today", "buy milk", 200, `{"text":"buy milk"}`},
		{http.MethodGet, "/notes/today", "", 200, `{"text":"buy milk"}`},
		{http.MethodGet, "/notes", "", 200, `["today"]`},
		{http.MethodDelete, "/notes/today", "", 200, `{"existed":true}`},
	} {
		if status, got := ask(t, e, m, spec, c.method, c.path, c.body); status != c.status || got != c.want {
			t.Errorf("%s %s: status %d, %s", c.method, c.path, status, got)
		}
	}
	if status, got := ask(t, e, m, spec, http.MethodGet, "/notes/today", ""); status != 404 || !strings.Contains(got, "error") {
		t.Errorf("a deleted note: status %d, %s", status, got)
	}
}

func TestWebhookPublishesMessages(t *testing.T) {
	e := newEngine(t)
	testWebhook(t, e, compile(t, e, guest.Rust(t, examples+"webhook/rust/src/lib.rs", "--crate-type=cdylib")))
}

func testWebhook(t *testing.T, e *Engine, m *Module) {
	t.Helper()
	services := newEngines()
	listener := services.session(t, "listener", "messaging=msg:subscribe")
	id, err := listener.Subscribe(t.Context(), "messaging", "hooks.>", false)
	if err != nil {
		t.Fatal(err)
	}
	spec := Spec{Session: services.session(t, "webhook", "messaging=msg:publish:hooks.>")}
	if status, got := ask(t, e, m, spec, http.MethodPost, "/hooks/push", "commit"); status != 202 {
		t.Errorf("status %d, %s", status, got)
	}
	_, message, err := listener.Receive(t.Context(), id, time.Minute)
	if err != nil || message.Subject != "hooks.push" || string(message.Data) != "commit" {
		t.Errorf("received %+v, %v", message, err)
	}
	if status, _ := ask(t, e, m, spec, http.MethodPost, "/other", "commit"); status != 502 {
		t.Errorf("without a grant for the subject: status %d", status)
	}
	if status, _ := ask(t, e, m, spec, http.MethodGet, "/hooks/push", ""); status != 405 {
		t.Errorf("GET: status %d", status)
	}
}

func TestChatStreamsAnswers(t *testing.T) {
	e := newEngine(t)
	testChat(t, e, compile(t, e, guest.Go(t, examples+"chat/go", "-buildmode=c-shared")))
}

// testChat checks that the client has the first part of an answer before the API sends the second.
func testChat(t *testing.T, e *Engine, m *Module) {
	t.Helper()
	asked := strings.Repeat("Why? ", 20_000) // more than one call to the host can take
	client := &patient{ResponseRecorder: httptest.NewRecorder(), listening: make(chan struct{})}
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		question, err := io.ReadAll(r.Body)
		want := `{"messages":[{"content":"` + asked + `","role":"user"}],"model":"small","stream":true}`
		if got := sorted(question); err != nil || got != want || r.Header.Get("Authorization") != "Bearer secret" {
			t.Errorf("the API receives %d bytes, %v: %.200s\n%v", len(question), err, question, r.Header)
		}
		w.Header().Set("Content-Type", "text/event-stream")
		_, _ = io.WriteString(w, "data: Because\n\n")
		_ = http.NewResponseController(w).Flush()
		select {
		case <-client.listening:
			_, _ = io.WriteString(w, "data: [DONE]\n\n")
		case <-r.Context().Done():
			t.Error("the client doesn't get the first part")
		}
	}))
	t.Cleanup(api.Close)
	spec := Spec{
		Env:     map[string]string{"API_URL": api.URL, "API_KEY": "secret", "MODEL": "small"},
		Session: newEngines().session(t, "chat", everything...),
	}
	spec.Request = httptest.NewRequest(http.MethodPost, "/chat", strings.NewReader(`{"question": "`+asked+`"}`))
	spec.Response = client
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	respond(ctx, t, e, m, spec)
	kind, text := client.Header().Get("Content-Type"), client.Body.String()
	if client.Code != 200 || !strings.HasPrefix(kind, "text/event-stream") || text != "data: Because\n\ndata: [DONE]\n\n" {
		t.Errorf("status %d, %s, %q", client.Code, kind, text)
	}
}

// sorted returns JSON with sorted keys and without spaces, or nothing if it is invalid.
func sorted(text []byte) string {
	var value any
	if json.Unmarshal(text, &value) != nil {
		return ""
	}
	text, _ = json.Marshal(value)
	return string(text)
}

// patient says when a response has begun to arrive.
type patient struct {
	*httptest.ResponseRecorder
	first     sync.Once
	listening chan struct{}
}

func (l *patient) Write(p []byte) (int, error) {
	if len(p) > 0 {
		l.first.Do(func() { close(l.listening) })
	}
	return l.ResponseRecorder.Write(p)
}
