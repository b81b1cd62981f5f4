//go:build all

package agent

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/guest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// serving starts an instance whose guests go on after their responses.
func serving(t *testing.T, change func(*pb.InstanceSpec)) (h *host, id string, r *requests) {
	t.Helper()
	h = newHost(t, "n1", nil, func(c *Config) { c.MaxMemory = 1 << 30 })
	module, err := os.ReadFile(guest.ComponentC(t, "../runtime/testdata/components/after.c"))
	if err != nil {
		t.Fatal(err)
	}
	s := spec(h.push(module))
	s.Http, s.RestartPolicy.PolicyType, s.MemoryLimitBytes = []*pb.HTTPRoute{{Path: "/"}}, always, 4<<20
	if change != nil {
		change(s)
	}
	id = newID()
	h.mustStart(s, id)
	h.waitFor(id, isRunning)
	h.mu.Lock()
	defer h.mu.Unlock()
	return h, id, h.live[id].requests.Load()
}

func (r *requests) running() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.active)
}

func waitUntil(t *testing.T, what string, reached func() bool) {
	t.Helper()
	for began := time.Now(); !reached(); time.Sleep(time.Millisecond) {
		if time.Since(began) > 20*time.Second {
			t.Fatalf("waited in vain for %s", what)
		}
	}
}

func TestResponsesEndBeforeTheirGuests(t *testing.T) {
	h, id, r := serving(t, func(s *pb.InstanceSpec) { s.Fuel = 50_000_000 })
	for path, want := range map[string]string{
		"/trap":    "the guest failed after its response: wasm trap: unreachable executed in func ",
		"/exit":    "the guest failed after its response: exit code 1", // WASI 0.2 has no other code
		"/spin":    "the guest failed after its response: its fuel is used up (--fuel 50000000)",
		"/forever": "the guest was stopped after its response: it may go on for 30s",
	} {
		if r.after = afterResponse; path == "/forever" {
			r.after = 10 * time.Millisecond
		}
		w := httptest.NewRecorder()
		ctx, leave := context.WithCancel(t.Context()) // as the server does when Serve returns
		err := h.Serve(id, w, httptest.NewRequestWithContext(ctx, http.MethodGet, path, http.NoBody))
		leave()
		if err != nil || w.Code != http.StatusAccepted || w.Body.String() != "accepted\n" {
			t.Errorf("%s: status %d, %q, %v", path, w.Code, w.Body, err)
		}
		waitUntil(t, path+" to end", func() bool { return r.running() == 0 })
		if log := h.logs(&pb.StreamLogsRequest{InstanceId: id}); !strings.Contains(log[len(log)-1], "GET "+path+": "+want) {
			t.Errorf("%s: the log is %q, want %q", path, log, want)
		}
	}
}

// A guest that goes on is not available for the next request.
func TestReusedGuestsFinishOneRequestFirst(t *testing.T) {
	h, id, r := serving(t, func(s *pb.InstanceSpec) { s.HttpReuse = true })
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range 25 {
				w := httptest.NewRecorder()
				asked := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/read", strings.NewReader("hello"))
				if err := h.Serve(id, w, asked); err != nil || w.Body.String() != "accepted\n" {
					t.Errorf("%q, %v", w.Body, err)
				}
			}
		})
	}
	wg.Wait()
	waitUntil(t, "the guests", func() bool { return r.running() == 0 })
	log := h.logs(&pb.StreamLogsRequest{InstanceId: id})
	if want := slices.Repeat([]string{"stdout received 5 bytes"}, 100); !slices.Equal(log, want) {
		t.Errorf("the log has %d lines: %q", len(log), log)
	}
}

func TestGuestsMayRefuseToAnswer(t *testing.T) {
	h, id, _ := serving(t, nil)
	asked := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/refuse", http.NoBody)
	err := h.Serve(id, httptest.NewRecorder(), asked)
	if err == nil || !strings.Contains(err.Error(), "an error instead of a response: internal-error: no milk") {
		t.Error(err)
	}
	h.waitForLine(id, "it goes on")
}

func TestGuestsCountUntilTheyEnd(t *testing.T) {
	h, id, r := serving(t, nil)
	asked := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/forever", http.NoBody)
	if err := h.Serve(id, httptest.NewRecorder(), asked); err != nil {
		t.Fatal(err)
	}
	if used := h.handlers.memory.Used(); used == 0 || r.running() != 1 {
		t.Errorf("after the response, %d guests have %d bytes", r.running(), used)
	}
	h.mu.Lock()
	i := h.live[id]
	h.mu.Unlock()
	i.stop(&stopRequest{cause: t.Context(), finishWithin: time.Millisecond})
	h.waitFor(id, isStopped)
	if used := h.handlers.memory.Used(); used != 0 || r.running() != 0 {
		t.Errorf("after the stop, %d guests have %d bytes", r.running(), used)
	}
	if log := strings.Join(h.logs(&pb.StreamLogsRequest{InstanceId: id}), "\n"); !strings.Contains(log, errClosed.Error()) {
		t.Errorf("the log does not say why the guest ended: %s", log)
	}
}

// A guest can't know when its client has received the response. So it may go on if the client
// leaves at that moment, but not if the client leaves earlier.
func TestOnlyFinishedResponsesNeedNoClient(t *testing.T) {
	h, id, r := serving(t, nil)
	for _, path := range []string{"/never", "/forever"} {
		ctx, leave := context.WithCancel(t.Context())
		served := make(chan error, 1)
		w := &leaving{httptest.NewRecorder(), ctx, make(chan struct{})}
		go func() {
			served <- h.Serve(id, w, httptest.NewRequestWithContext(ctx, http.MethodGet, path, http.NoBody))
		}()
		<-w.begun
		waitUntil(t, "the guest", func() bool {
			r.mu.Lock()
			defer r.mu.Unlock()
			for x := range r.active {
				return path == "/never" || x.guest.Load().Answered()
			}
			return false
		})
		leave()
		if err := <-served; err == nil {
			t.Errorf("%s: the client has left, but there is no error", path)
		}
		if path == "/never" {
			waitUntil(t, "the guest to end", func() bool { return r.running() == 0 })
			continue
		}
		r.interruptAll(errClosed)
		waitUntil(t, "the guest to end", func() bool { return r.running() == 0 })
		const want = "wasmatrix GET /forever: the guest was stopped after its response: its instance was stopped"
		if log := h.logs(&pb.StreamLogsRequest{InstanceId: id}); !slices.Equal(log, []string{want}) {
			t.Errorf("the log is %q, want %q", log, want)
		}
	}
}

// leaving is the response for a client that receives nothing until it leaves.
type leaving struct {
	*httptest.ResponseRecorder

	client context.Context //nolint:containedctx // ends when it leaves
	begun  chan struct{}
}

func (w *leaving) WriteHeader(int) { close(w.begun) }

func (w *leaving) Write([]byte) (int, error) {
	<-w.client.Done()
	return 0, errors.New("the client has left")
}
