//go:build all

package runtime

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// request answers a request with a guest from a pool.
func request(ctx context.Context, p *Pool, s Spec, url string) (exit Exit, answer *httptest.ResponseRecorder, err error) {
	answer = httptest.NewRecorder()
	s.Request, s.Response = httptest.NewRequest(http.MethodGet, url, http.NoBody), answer
	i := p.Reuse(ctx, s)
	if i == nil {
		if i, err = p.Instantiate(ctx, s); err != nil {
			return exit, answer, err
		}
	}
	return i.Run(ctx), answer, nil
}

func newPool(tb testing.TB, e *Engine, m *Module, s Spec) *Pool {
	tb.Helper()
	s.Request = httptest.NewRequest(http.MethodGet, "/", http.NoBody)
	p, err := e.NewPool(tb.Context(), m, s)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(p.Close)
	return p
}

// The guest looks for traces of earlier requests in its globals, memory and files. Set
// WASMATRIX_TEST_REQUESTS=100000 for a long test.
func TestRequestsLeaveNoTraces(t *testing.T) {
	e := newEngine(t)
	spec := Spec{MemoryLimit: 16 * mib, Scratch: mib, Fuel: 500_000_000}
	p := newPool(t, e, compile(t, e, guest.C(t, "testdata/traces.c")), spec)
	if p.WhyNew() != "" {
		t.Fatal(p.WhyNew())
	}
	requests, err := strconv.Atoi(cmp.Or(os.Getenv("WASMATRIX_TEST_REQUESTS"), "1000"))
	if err != nil {
		t.Fatal(err)
	}
	actions := []string{"", "", "", "", "", "", "exit", "grow", "recurse", "trap", "spin", "cancel"}
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range requests / 4 {
				action := actions[rand.IntN(len(actions))]
				ctx, cancel := t.Context(), func() {}
				spec := spec
				switch action {
				case "spin": // ends when its fuel is used up, or with its context
					spec.Fuel = 2_000_000
				case "cancel":
					ctx, cancel = context.WithTimeout(ctx, time.Duration(rand.IntN(200))*time.Microsecond)
				}
				exit, answer, err := request(ctx, p, spec, "/?"+action)
				late := ctx.Err() != nil
				cancel()
				if late && answer.Body.Len() == 0 {
					continue
				}
				if err != nil || answer.Body.String() != "1" {
					t.Errorf("%s: %v, answer %q, %+v", action, err, answer.Body, exit)
					return
				}
				if ended := map[string]bool{
					"trap": exit.Trap != "", "spin": exit.OutOfFuel, "exit": exit == Exit{HasCode: true, Code: 3},
				}; !late && !ended[action] && action != "recurse" && exit != (Exit{HasCode: true}) {
					t.Errorf("%s: %+v", action, exit)
				}
			}
		})
	}
	wg.Wait()
}

//test:native
func TestWaitingRequestsHoldNoGuests(t *testing.T) {
	e := newEngine(t)
	spec := Spec{MemoryLimit: 16 * mib, Scratch: mib}
	p := newPool(t, e, compile(t, e, guest.C(t, "testdata/traces.c")), spec)
	if _, _, err := request(t.Context(), p, spec, "/"); err != nil || len(p.idle) != 1 {
		t.Fatalf("%d guests are idle, %v", len(p.idle), err)
	}
	var busy []*turn // other guests
	for range e.turns.free {
		one := e.turns.turn(0)
		if err := one.enter(t.Context()); err != nil {
			t.Fatal(err)
		}
		busy = append(busy, one)
	}
	const requests = 32
	var answered sync.WaitGroup
	for range requests {
		answered.Go(func() {
			if exit, answer, err := request(t.Context(), p, spec, "/"); err != nil || answer.Body.String() != "1" {
				t.Errorf("%+v, %v", exit, err)
			}
		})
	}
	for e.turns.waits.Load() < requests {
		time.Sleep(time.Millisecond)
	}
	if len(p.idle) != 1 || e.Totals().Memory != 0 {
		t.Errorf("%d guests are idle, and others have %d bytes", len(p.idle), e.Totals().Memory)
	}
	for _, one := range busy {
		one.leave()
	}
	answered.Wait()
}

func TestUnsafeModulesAreNotRestored(t *testing.T) {
	e := newEngine(t)
	for name, why := range map[string]string{
		"sets-table":    "its code can change tables",
		"holds-vector":  "its code can change globals with vectors or references",
		"starts-random": "it calls random_get when it starts",
	} {
		spec := Spec{MemoryLimit: mib}
		p := newPool(t, e, compileText(t, e, name), spec)
		if p.WhyNew() != why {
			t.Errorf("%s: %q, want %q", name, p.WhyNew(), why)
		}
		if _, _, err := request(t.Context(), p, spec, "/"); err != nil || p.Reuse(t.Context(), spec) != nil {
			t.Errorf("%s: a used guest is available, or %v", name, err)
		}
	}
}

//test:native
func TestIdleGuestsGiveTheirMemoryBack(t *testing.T) {
	e := newEngine(t)
	spec := Spec{MemoryLimit: 16 * mib, Scratch: mib}
	p := newPool(t, e, compile(t, e, guest.C(t, "testdata/traces.c")), spec)
	if _, answer, err := request(t.Context(), p, spec, "/?grow"); err != nil || answer.Body.String() != "1" {
		t.Fatal(err, answer)
	}
	if idle := e.idle.bytes.Load(); idle == 0 || idle > maxKept+2*fixedCost || e.Totals().Memory != 0 {
		t.Errorf("an idle guest takes %d bytes", idle)
	}
	e.LimitIdle(0)
	if idle := e.idle.bytes.Load(); idle != 0 || e.idle.take(p) != nil {
		t.Errorf("idle guests still take %d bytes", idle)
	}
}
