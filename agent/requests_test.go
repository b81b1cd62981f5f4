//go:build all

package agent

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/budget"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// One timer watches all requests of an instance, so each must still get its whole time.
func TestOnlyGuestsWithoutAResponseAreInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &requests{out: newOutput(&outputLimits{bytes: 1}), limit: 10 * time.Second, open: true, active: map[*exchange]struct{}{}}
		begin := func() *exchange {
			x := r.begin(httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil))
			r.start(x)
			return x
		}
		silent, answering := begin(), begin()
		time.Sleep(7 * time.Second)
		answering.WriteHeader(http.StatusOK)
		later := begin()

		waited := func(x *exchange) time.Duration {
			began := time.Now()
			<-x.ctx.Done()
			if rpc.CodeOf(context.Cause(x.ctx)) != rpc.Timeout {
				t.Errorf("a guest was interrupted because of %v", context.Cause(x.ctx))
			}
			r.end(x)
			return time.Since(began)
		}
		if got := waited(silent); got != 3*time.Second {
			t.Errorf("the first guest was interrupted after 7 s and %v", got)
		}
		if got := waited(later); got != 7*time.Second {
			t.Errorf("the third guest was interrupted after 3 s and %v", got)
		}
		time.Sleep(time.Minute)
		if answering.ctx.Err() != nil {
			t.Error("a guest was interrupted during its response")
		}
		r.end(answering)
	})
}

func TestStoppedInstanceAnswersWaitingRequests(t *testing.T) {
	const all = 6 << 20
	h := newHost(t, "n1", nil, func(c *Config) { c.MaxMemory = all })
	s := spec(h.push(actor(t)), "print", "Content-Type: text/plain\n\nhello")
	s.Http, s.RestartPolicy.PolicyType = []*pb.HTTPRoute{{Path: "/"}}, always
	id := newID()
	h.mustStart(s, id)
	h.waitFor(id, isRunning)
	other, err := h.handlers.memory.Admit(t.Context(), new(budget.Account), all, new(exchange))
	if err != nil || !other.Has(all) {
		t.Fatal("another guest doesn't get all memory:", err)
	}
	w, served := httptest.NewRecorder(), make(chan error, 1)
	go func() {
		served <- h.Serve(id, w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil))
	}()
	until := func(mu *sync.Mutex, reached func() bool) {
		for {
			mu.Lock()
			done := reached()
			mu.Unlock()
			if done {
				return
			}
			time.Sleep(time.Millisecond)
		}
	}
	h.mu.Lock()
	r := h.live[id].requests.Load()
	h.mu.Unlock()
	until(&r.mu, func() bool { return len(r.active) > 0 })
	go func() {
		until(&r.mu, func() bool { return !r.open })
		other.Release()
	}()
	h.stopOne(id, false)
	if err := <-served; err != nil || w.Body.String() != "hello\n" {
		t.Errorf("the request gets %q, %v", w.Body, err)
	}
}
