//go:build all

package runtime

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// post answers a request with a body, like request.
func post(ctx context.Context, p *Pool, s Spec, url, body string) (exit Exit, answer *httptest.ResponseRecorder, err error) {
	exit, _, answer, err = postFor(ctx, p, s, url, body)
	return exit, answer, err
}

// postFor also returns what the guest has used.
func postFor(
	ctx context.Context, p *Pool, s Spec, url, body string,
) (exit Exit, used Usage, answer *httptest.ResponseRecorder, err error) {
	answer = httptest.NewRecorder()
	s.Request, s.Response = httptest.NewRequest(http.MethodPost, url, strings.NewReader(body)), answer
	i := p.Reuse(ctx, s)
	if i == nil {
		if i, err = p.Instantiate(ctx, s); err != nil {
			return exit, used, answer, err
		}
	}
	exit = i.Run(ctx)
	return exit, i.Usage(), answer, nil
}

func TestReusedGuestsRememberEarlierRequests(t *testing.T) {
	e := newEngine(t)
	for language, m := range handlers(t, e) {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			out := &strings.Builder{}
			spec := Spec{MemoryLimit: 64 * mib, Stdout: out, Stderr: out, Reuse: true, Fuel: 500_000_000}
			p := newPool(t, e, m, spec)
			out.Reset()
			for n := range 5 {
				exit, answer, err := post(t.Context(), p, spec, "/echo", "body")
				want := fmt.Sprintf("POST /echo example.com 192.0.2.1:1234 4 %d\nbody", n+1)
				if err != nil || exit != (Exit{HasCode: true}) || answer.Body.String() != want {
					t.Fatalf("%v, %+v, %q, want %q\n%s", err, exit, answer.Body, want, out)
				}
			}
			if language != "Rust" && out.String() != "initialized\n" {
				t.Errorf("it prints %q", out)
			}
		})
	}
}

func TestFailedGuestsAreNotReused(t *testing.T) {
	e := newEngine(t)
	spec := Spec{MemoryLimit: 64 * mib, Reuse: true}
	p := newPool(t, e, compile(t, e, guest.Go(t, "testdata/handler/go", "-buildmode=c-shared")), spec)
	for range 3 {
		if _, answer, err := post(t.Context(), p, spec, "/echo", ""); err != nil || !strings.HasSuffix(answer.Body.String(), " 1\n") {
			t.Fatalf("%v, %q", err, answer.Body)
		}
		if exit, _, err := post(t.Context(), p, spec, "/panic", ""); err != nil || exit.Code != 2 {
			t.Fatalf("%v, %+v", err, exit)
		}
	}
}

// A goroutine of an earlier request must not read or answer the next one.
func TestReusedGuestsCannotMixRequests(t *testing.T) {
	e := newEngine(t)
	out := &strings.Builder{}
	spec := Spec{MemoryLimit: 64 * mib, Stdout: out, Stderr: out, Reuse: true}
	p := newPool(t, e, compile(t, e, guest.Go(t, "testdata/handler/go", "-buildmode=c-shared")), spec)
	if exit, answer, err := post(t.Context(), p, spec, "/late", "first"); err != nil || answer.Code != 202 {
		t.Fatalf("%v, %+v, status %d\n%s", err, exit, answer.Code, out)
	}
	exit, answer, err := post(t.Context(), p, spec, "/echo", "second")
	if err != nil || answer.Code != 201 || !strings.HasSuffix(answer.Body.String(), " 2\nsecond") {
		t.Errorf("%v, %+v, status %d, %q", err, exit, answer.Code, answer.Body)
	}
	if !strings.HasSuffix(out.String(), "late: context canceled wasmhttp: the handler has returned\n") {
		t.Errorf("it prints %q", out)
	}
}

// The guest never closes its handles. So it is replaced after a while, without a failed request.
func TestReusedComponentsLoseEarlierRequests(t *testing.T) {
	e := newEngine(t)
	spec := Spec{MemoryLimit: 16 * mib, Reuse: true}
	p := newPool(t, e, compile(t, e, guest.ComponentC(t, "testdata/components/handler.c")), spec)
	replaced := 0
	for n := range 10_000 {
		out := &strings.Builder{}
		spec.Stdout = out
		exit, answer, err := post(t.Context(), p, spec, "/earlier", "body")
		if err != nil || exit != (Exit{HasCode: true}) || answer.Body.String() != "body" {
			t.Fatalf("request %d: %v, %+v, %q", n, err, exit, answer.Body)
		}
		switch {
		case strings.HasPrefix(out.String(), "request 1\n"):
			replaced++
		case !strings.HasSuffix(out.String(), "the earlier body has ended\n"):
			t.Fatalf("request %d: it prints %q", n, out)
		}
	}
	if replaced < 2 || replaced > 100 {
		t.Errorf("%d guests answered 10,000 requests", replaced)
	}
}

// Some guests fail at their second request, and the user must learn what to do.
func TestFailuresOfReusedGuestsAreExplained(t *testing.T) {
	e := newEngine(t)
	spec := Spec{MemoryLimit: 16 * mib, Reuse: true}
	p := newPool(t, e, compile(t, e, guest.ComponentC(t, "testdata/components/handler.c")), spec)
	for n, path := range []string{"/none", "/", "/none"} {
		exit, _, err := post(t.Context(), p, spec, path, "")
		if explained := strings.Contains(exit.NoAnswer, "without --http-reuse"); err != nil || explained != (n == 2) {
			t.Errorf("request %d: %v, %+v", n, err, exit)
		}
	}
}

func TestCommandsCannotBeReused(t *testing.T) {
	e := newEngine(t)
	_, err := e.NewPool(t.Context(), compile(t, e, guest.C(t, "testdata/traces.c")), Spec{
		MemoryLimit: 16 * mib, Reuse: true, Request: httptest.NewRequest(http.MethodGet, "/", nil),
	})
	if err == nil || !strings.Contains(err.Error(), "without --http-reuse") {
		t.Error(err)
	}
}

// What one request leaves of its fuel is not free for the next one.
func TestReusedGuestsPayForEachRequest(t *testing.T) {
	e := newEngine(t)
	spec := Spec{MemoryLimit: 16 * mib, Reuse: true}
	p := newPool(t, e, compile(t, e, guest.C(t, "testdata/handler/c/main.c", "-mexec-model=reactor")), spec)
	var first Usage
	for n := range 5 {
		_, used, _, err := postFor(t.Context(), p, spec, "/", "")
		if n == 0 {
			first = used
		}
		if err != nil || used.Fuel == 0 || used.Fuel != first.Fuel || used.Memory != 0 {
			t.Errorf("request %d used %+v, the first one %+v, %v", n, used, first, err)
		}
	}
	if idle := e.idle.bytes.Load(); idle < first.PeakMemory || idle > first.PeakMemory+2*fixedCost+maxIdleStack {
		t.Errorf("the idle guest counts as %d bytes, but its memory has %d", idle, first.PeakMemory)
	}
	e.LimitIdle(0)
	if _, answer, err := post(t.Context(), p, spec, "/", ""); err != nil || !strings.HasSuffix(answer.Body.String(), " 1\n") {
		t.Errorf("the idle guest was not closed: %v, %q", err, answer.Body)
	}
}

// Whatever happens to other requests, each answer belongs to its request.
func TestReusedGuestsSurviveFailures(t *testing.T) {
	e := newEngine(t)
	spec := Spec{MemoryLimit: 16 * mib, Reuse: true, Fuel: 500_000_000}
	p := newPool(t, e, compile(t, e, guest.C(t, "testdata/handler/c/main.c", "-mexec-model=reactor")), spec)
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for n := range 500 {
				ctx, cancel, spec := t.Context(), func() {}, spec
				switch rand.IntN(5) {
				case 0:
					ctx, cancel = context.WithTimeout(ctx, time.Duration(rand.IntN(100))*time.Microsecond)
				case 1:
					spec.Fuel = 1000
				}
				body := fmt.Sprint(rand.Int())
				exit, answer, err := post(ctx, p, spec, "/echo", body)
				late := ctx.Err() != nil
				cancel()
				if late || spec.Fuel == 1000 && (err != nil || exit.OutOfFuel) {
					continue
				}
				if err != nil || exit != (Exit{HasCode: true}) || !strings.HasSuffix(answer.Body.String(), "\n"+body) {
					t.Errorf("request %d: %v, %+v, %q", n, err, exit, answer.Body)
					return
				}
			}
		})
	}
	wg.Wait()
}
