//go:build all

//test:norace

package runtime

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// No two requests may get the same random number, whichever way a program gets it.
func TestRandomNumbersDifferBetweenRequests(t *testing.T) {
	const drawn = "it uses random numbers or the time when it starts"
	e := newEngine(t)
	m := compile(t, e, guest.Go(t, "testdata/random", "-buildmode=c-shared"))
	for _, c := range []struct {
		start, why string
		requests   int
	}{
		{"", "", 1000},
		{"garbage", "", 20},
		{"math/rand", drawn, 20},
		{"math/rand/v2", drawn, 20},
		{"crypto/rand", "it calls random_get when it starts", 20},
		{"time", drawn, 20},
	} {
		spec := Spec{MemoryLimit: 64 * mib, Env: map[string]string{"START": c.start}}
		p := newPool(t, e, m, spec)
		if p.WhyNew() != c.why {
			t.Errorf("with a source from %q, guests are not restored because %q, want %q", c.start, p.WhyNew(), c.why)
		}
		seen, orders := map[string]bool{}, map[string]bool{}
		for range c.requests {
			exit, answer, err := request(t.Context(), p, spec, "/")
			if err != nil || exit != (Exit{HasCode: true}) {
				t.Fatalf("%+v, %v", exit, err)
			}
			for number := range strings.Lines(answer.Body.String()) {
				if strings.HasPrefix(number, "order") { // of a map with few thousand orders
					orders[number] = true
					continue
				}
				if seen[number] {
					t.Fatalf("with a source from %q, %s appears twice", c.start, number)
				}
				seen[number] = true
			}
		}
		if len(seen) < 3*c.requests || len(orders) < c.requests/10 {
			t.Errorf("%d numbers and %d orders of a map from %d requests", len(seen), len(orders), c.requests)
		}
	}
}

func TestGoGuestsWithoutNamesAreNotRestored(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.Go(t, "testdata/random", "-buildmode=c-shared", "-ldflags=-s"))
	if why := newPool(t, e, m, Spec{MemoryLimit: 64 * mib}).WhyNew(); !strings.Contains(why, "without -ldflags=-s") {
		t.Errorf("they are not restored because %q", why)
	}
}

// The runtime of a restored guest must not notice that time has passed and its memory has changed.
func TestRestoredGoGuestsStillWork(t *testing.T) {
	e := newEngine(t)
	spec := Spec{MemoryLimit: 64 * mib}
	p := newPool(t, e, compile(t, e, guest.Go(t, "testdata/random", "-buildmode=c-shared")), spec)
	for n := range 200 {
		exit, answer, err := request(t.Context(), p, spec, "/busy")
		if err != nil || exit != (Exit{HasCode: true}) || answer.Body.String() != "10485760\n" {
			t.Fatalf("request %d: %+v, %v, %q", n, exit, err, answer.Body)
		}
	}
}

// A generator with a fixed seed must return the same numbers for each request.
func TestFixedSeedsStay(t *testing.T) {
	e := newEngine(t)
	spec := Spec{MemoryLimit: 64 * mib, Env: map[string]string{"START": "ChaCha8"}}
	p := newPool(t, e, compile(t, e, guest.Go(t, "testdata/random", "-buildmode=c-shared")), spec)
	var first string
	for range 5 {
		exit, answer, err := request(t.Context(), p, spec, "/")
		if err != nil || exit != (Exit{HasCode: true}) {
			t.Fatalf("%+v, %v", exit, err)
		}
		number, _, _ := strings.Cut(answer.Body.String(), "\n")
		if first == "" {
			first = number
		}
		if number != first || number == "" {
			t.Errorf("the first number is %q, and was %q", number, first)
		}
	}
}
