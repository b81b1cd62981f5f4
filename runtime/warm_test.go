//go:build all

package runtime

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// warmed returns a pool whose guest has answered requests for these paths, and the error of
// EndWarming.
func warmed(t *testing.T, e *Engine, m *Module, s Spec, paths ...string) (*Pool, error) {
	t.Helper()
	p, err := e.NewWarmingPool(m)
	if err != nil {
		return nil, err
	}
	t.Cleanup(p.Close)
	for _, path := range paths {
		if _, _, err := post(t.Context(), p, s, path, ""); err != nil {
			t.Fatal(err)
		}
	}
	return p, p.EndWarming()
}

// The handlers count their requests. The one in Go prints when it starts, so it has no cold
// snapshot.
func TestWarmGuestsRememberOnlyTheWarmingRequests(t *testing.T) {
	e := newEngine(t)
	for language, m := range handlers(t, e) {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			out := &strings.Builder{}
			spec := Spec{MemoryLimit: 64 * mib, Stdout: out, Stderr: out, Fuel: 500_000_000}
			p, err := warmed(t, e, m, spec, "/echo", "/echo")
			if err != nil {
				t.Fatal(err)
			}
			out.Reset()
			for range 5 {
				exit, answer, err := post(t.Context(), p, spec, "/echo", "body")
				const want = "POST /echo example.com 192.0.2.1:1234 4 3\nbody"
				if err != nil || exit != (Exit{HasCode: true}) || answer.Body.String() != want || out.Len() > 0 {
					t.Fatalf("%v, %+v, %q, want %q\n%s", err, exit, answer.Body, want, out)
				}
			}
		})
	}
}

func TestFailedGuestsDoNotBecomeWarm(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.Go(t, "testdata/handler/go", "-buildmode=c-shared"))
	for _, paths := range [][]string{{"/echo", "/panic"}, {"/panic", "/echo"}} {
		_, err := warmed(t, e, m, Spec{MemoryLimit: 64 * mib}, paths...)
		if err == nil || !strings.Contains(err.Error(), "has failed") {
			t.Errorf("after %q: %v", paths, err)
		}
	}
}

// The guest replaces one that has crashed, and must be warm, too.
func TestNewGuestsAreWarm(t *testing.T) {
	e := newEngine(t)
	spec := Spec{MemoryLimit: 64 * mib}
	p, err := warmed(t, e, compile(t, e, guest.Go(t, "testdata/handler/go", "-buildmode=c-shared")), spec, "/echo", "/slow")
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		e.LimitIdle(0)
		if _, answer, err := post(t.Context(), p, spec, "/echo", ""); err != nil || !strings.HasSuffix(answer.Body.String(), " 2\n") {
			t.Fatalf("%v, %q", err, answer.Body)
		}
		if _, answer, err := post(t.Context(), p, spec, "/slow", ""); err != nil || answer.Body.String() != "done\n" {
			t.Fatalf("%v, %q", err, answer.Body)
		}
	}
}

func TestWarmGuestsInGoGetNewRandomNumbers(t *testing.T) {
	e := newEngine(t)
	spec := Spec{MemoryLimit: 64 * mib}
	p, err := warmed(t, e, compile(t, e, guest.Go(t, "testdata/random", "-buildmode=c-shared")), spec, "/", "/busy")
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for range 100 {
		_, answer, err := request(t.Context(), p, spec, "/")
		if err != nil {
			t.Fatal(err)
		}
		for number := range strings.Lines(answer.Body.String()) {
			if seen[number] && !strings.HasPrefix(number, "order") {
				t.Fatalf("%s appears twice", number)
			}
			seen[number] = true
		}
	}
	if len(seen) < 300 {
		t.Errorf("only %d numbers", len(seen))
	}
}

// The generator of wasi-libc takes one seed from the host, and computes all numbers from that.
func TestOtherGeneratorsPreventWarming(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.C(t, "testdata/warm.c", "-mexec-model=reactor"))
	_, err := warmed(t, e, m, Spec{MemoryLimit: mib}, "/random")
	if err == nil || !strings.Contains(err.Error(), "random_get") {
		t.Errorf("the error is %v", err)
	}
}

// The guest has kept a descriptor, and opens another file. Writing to the old one must not reach
// it.
func TestKeptDescriptorsFail(t *testing.T) {
	e := newEngine(t)
	out := &strings.Builder{}
	spec := Spec{MemoryLimit: mib, Scratch: mib, Stdout: out}
	p, err := warmed(t, e, compile(t, e, guest.C(t, "testdata/warm.c", "-mexec-model=reactor")), spec, "/files")
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		out.Reset()
		const want = "opened 5; write to 4: Bad file descriptor; closed it: 0; opened 4\n"
		if _, _, err := post(t.Context(), p, spec, "/files", ""); err != nil || out.String() != want {
			t.Errorf("%v, %q, want %q", err, out, want)
		}
	}
}

// The server may be a database.
func TestConnectionsPreventWarming(t *testing.T) {
	e, s := newEngine(t), serveTCP(t, true)
	c := newTCPClient(t, e, s, false)
	_, err := warmed(t, e, compile(t, e, guest.Go(t, "testdata/sockets/go", "-buildmode=c-shared")), c.spec, "/ping")
	if err == nil || !strings.Contains(err.Error(), "uses data (tcp") {
		t.Errorf("the error is %v", err)
	}
}

func TestComponentsWithHandlesDoNotBecomeWarm(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.ComponentC(t, "testdata/components/handler.c")) // it never closes them
	_, err := warmed(t, e, m, Spec{MemoryLimit: 16 * mib}, "/")
	if err == nil || !strings.Contains(err.Error(), "handles of the host") {
		t.Errorf("the error is %v", err)
	}
}

func TestWarmGuestsBeginWithTheSettingsOfTheirConnections(t *testing.T) {
	s := newScenarios(t, sqltest.Open(t), false)
	s.spec.Session = s.services.session(t, "guest", mayWrite)
	defer s.spec.Session.Close()
	var err error
	if s.pool, err = warmed(t, s.pool.engine, s.pool.module, s.spec, "/setting?5"); err != nil {
		t.Fatal(err)
	}
	s.want("guest", mayWrite, "/setting?6", "5")
	s.want("guest", mayWrite, "/setting?7", "5")
}

func TestOpenTransactionsPreventWarming(t *testing.T) {
	s := newScenarios(t, sqltest.Open(t), false)
	s.spec.Session = s.services.session(t, "guest", mayWrite)
	defer s.spec.Session.Close()
	_, err := warmed(t, s.pool.engine, s.pool.module, s.spec, "/leave")
	if err == nil || !strings.Contains(err.Error(), "transaction") {
		t.Errorf("the error is %v", err)
	}
}

// A guest that had cached a query served those rows until its next deploy.
func TestQueriesPreventWarming(t *testing.T) {
	s := newScenarios(t, sqltest.Open(t), false)
	s.spec.Session = s.services.session(t, "guest", mayWrite)
	defer s.spec.Session.Close()
	_, err := warmed(t, s.pool.engine, s.pool.module, s.spec, "/insert?1", "/select?1", "/setting?5")
	if err == nil || !strings.Contains(err.Error(), "uses data (sql statement)") {
		t.Errorf("the error is %v", err)
	}
}
