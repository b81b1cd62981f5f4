//go:build all

package runtime

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

func TestComponentsRunAsCommands(t *testing.T) {
	e := newEngine(t)
	for language, module := range map[string]string{"C": guest.Actor(t), "Rust": guest.Rust(t, "testdata/components/std.rs")} {
		t.Run(language, func(t *testing.T) {
			m := compile(t, e, guest.Component(t, module))
			exit, out := run(t, e, m, Spec{Scratch: mib, Env: map[string]string{"FLAVOR": "blue"}}, "args", "env", "FLAVOR", "err", "oh")
			if exit != (Exit{HasCode: true}) {
				t.Errorf("exit %+v\n%s", exit, out)
			}
			for _, want := range []string{"0=guest", "FLAVOR=blue", "oh"} {
				if !strings.Contains(out, want) {
					t.Errorf("no %q in the output:\n%s", want, out)
				}
			}
			// The function exit of WASI 0.2 only tells whether the guest succeeded, as in wasmtime.
			if exit, _ := run(t, e, m, Spec{}, "exit", "7"); exit != (Exit{HasCode: true, Code: 1}) {
				t.Errorf("exit 7: %+v", exit)
			}
		})
	}
}

func TestTrapsInComponentsNameTheFunction(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.Component(t, guest.Actor(t)))
	for verb, want := range map[string]string{
		"trap":    "wasm trap: unreachable executed in func ",
		"divide":  "wasm trap: integer divide by zero in func ",
		"recurse": "in func recurse",
	} {
		exit, _ := run(t, e, m, Spec{}, verb)
		if exit.HasCode || !strings.HasPrefix(exit.Trap, "wasm trap: ") || !strings.Contains(exit.Trap, want) {
			t.Errorf("%s: %+v, want %q", verb, exit, want)
		}
	}
}

// text returns a module or component in text format from a directory of testdata.
func text(t *testing.T, name string) []byte {
	t.Helper()
	wasm, err := os.ReadFile(filepath.Join(guest.Texts(t, "testdata/components"), name+".wasm"))
	if err != nil {
		t.Fatal(err)
	}
	return wasm
}

func compileText(t *testing.T, e *Engine, name string) *Module {
	t.Helper()
	m, err := compileBytes(e, text(t, name))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.Release)
	return m
}

func TestNewestVersionOfWASIRuns(t *testing.T) {
	e := newEngine(t)
	m := compileText(t, e, "versions")
	if exit, _ := run(t, e, m, Spec{}); exit != (Exit{HasCode: true}) {
		t.Errorf("%+v", exit)
	}
	if !m.handler.Type.Async {
		t.Error("HTTP requests are answered by the function for WASI 0.2")
	}
}

func TestCoreModulesShareTheMemoryLimit(t *testing.T) {
	e := newEngine(t)
	m := compileText(t, e, "memories")
	i, err := e.Instantiate(t.Context(), m, Spec{MemoryLimit: 16 * mib})
	if err != nil {
		t.Fatal(err)
	}
	if used := i.Usage().Memory; used != 6*mib {
		t.Errorf("it starts with %d bytes, want 6 MiB", used)
	}
	if exit := i.Run(t.Context()); exit != (Exit{HasCode: true}) || i.Usage().PeakMemory != 16*mib {
		t.Errorf("%+v, used %+v", exit, i.Usage())
	}
	_, err = e.Instantiate(t.Context(), m, Spec{MemoryLimit: 5 * mib})
	if invalid, ok := errors.AsType[*InvalidModuleError](err); !ok || !strings.Contains(invalid.Reason, "--memory 6MiB") {
		t.Errorf("with too little memory: %v", err)
	}
}

func TestCoreModulesShareTheFuel(t *testing.T) {
	e := newEngine(t)
	m := compileText(t, e, "spin")
	for _, fuel := range []uint64{1, 1000, 1_000_000, 50_000_000} {
		i, err := e.Instantiate(t.Context(), m, Spec{MemoryLimit: mib, Fuel: fuel})
		if err != nil {
			t.Fatal(err)
		}
		if exit := i.Run(t.Context()); !exit.OutOfFuel || i.Usage().Fuel != fuel {
			t.Errorf("with %d units: %+v, used %d", fuel, exit, i.Usage().Fuel)
		}
	}
}

func TestSameWorkInAComponentCostsTheSameFuel(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.Component(t, guest.Actor(t)))
	var first uint64
	for _, budget := range []uint64{0, 1 << 40, 0} {
		i, err := e.Instantiate(t.Context(), m, Spec{Args: []string{"guest", "count", "3000000"}, MemoryLimit: 16 * mib, Fuel: budget})
		if err != nil {
			t.Fatal(err)
		}
		if exit := i.Run(t.Context()); exit != (Exit{HasCode: true}) {
			t.Fatal(exit)
		}
		used := i.Usage().Fuel
		if first == 0 {
			first = used
		}
		if used != first {
			t.Errorf("used %d units, then %d", first, used)
		}
		if budget != 0 {
			continue
		}
		i, err = e.Instantiate(t.Context(), m, Spec{Args: []string{"guest", "count", "3000000"}, MemoryLimit: 16 * mib, Fuel: used - 1})
		if err != nil {
			t.Fatal(err)
		}
		if exit := i.Run(t.Context()); !exit.OutOfFuel {
			t.Errorf("with one unit less: %+v", exit)
		}
	}
}

func TestComponentsCanBeInterrupted(t *testing.T) {
	e := newEngine(t)
	for name, m := range map[string]*Module{
		"computing": compileText(t, e, "spin"), "sleeping": compile(t, e, guest.Component(t, guest.Actor(t))),
	} {
		i, err := e.Instantiate(t.Context(), m, Spec{MemoryLimit: 16 * mib, Args: []string{"guest", "forever"}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan Exit)
		go func() { ended <- i.Run(ctx) }()
		stop()
		if exit := <-ended; !exit.Interrupted {
			t.Errorf("%s: %+v", name, exit)
		}
	}
}

func TestComponentsThatCannotRunAreRejected(t *testing.T) {
	e := newEngine(t)
	for name, want := range map[string]string{
		"missing":  "the component imports wasi:nn/tensor@0.2.0-rc-2024-10-28, wasi:cli/stdin@0.2.7#get-more, which wasmatrix",
		"impostor": "the component does not export wasi:cli/run or a handler of wasi:http (it exports wasi:cli/run@0.2.0",
		"library":  "the component does not export wasi:cli/run or a handler of wasi:http (it exports answer)",
	} {
		_, err := compileBytes(e, text(t, name))
		if _, ok := errors.AsType[*InvalidModuleError](err); !ok || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}

// The guest sends a megabyte, so it has to wait until the server has received a part of it.
func TestComponentsSendHTTPRequests(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.ComponentC(t, "testdata/components/fetch.c"))
	server := newServer(t)
	host := strings.TrimPrefix(server.URL, "http://")
	for name, c := range map[string]struct {
		grants []string
		path   string
		want   string
	}{
		"granted": {everything, "/echo", "forbidden: 1 1\nstatus: 201\nasked: why?\nbody: 1000000, end: 1\n"},
		"denied":  {nil, "/echo", "response failed with 16\n"}, // HTTP-request-denied
	} {
		s := newEngines().session(t, "guest", c.grants...)
		exit, out := run(t, e, m, Spec{Session: s}, "PUT", host, c.path, strings.Repeat("x", 1000))
		if !strings.Contains(out, c.want) {
			t.Errorf("%s: %+v\n%s", name, exit, out)
		}
	}
	exit, out := run(t, e, m, Spec{}, "PUT", host, "/echo", "x")
	if !strings.Contains(out, "handle failed with 16\n") {
		t.Errorf("without a session: %+v\n%s", exit, out)
	}
}

// A guest that announces the length of a body gets an error if it sends another one.
func TestBodiesOfComponentsHaveTheAnnouncedLength(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.ComponentC(t, "testdata/components/fetch.c"))
	lengths := make(chan int64, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(io.Discard, r.Body); err == nil {
			lengths <- r.ContentLength
		}
	}))
	t.Cleanup(server.Close)
	post := func(length string) string {
		s := newEngines().session(t, "guest", everything...)
		_, out := run(t, e, m, Spec{Session: s}, "POST", strings.TrimPrefix(server.URL, "http://"), "/", "hello", length)
		return out
	}
	if out := post("5000"); !strings.Contains(out, "status: 200") {
		t.Fatal(out)
	}
	if got := <-lengths; got != 5000 {
		t.Errorf("the server got the length %d", got)
	}
	for length, want := range map[string]string{
		"4999": "finish failed with 18", "5001": "finish failed with 18", // HTTP-request-body-size
		"many": "body failed with 1", "-1": "body failed with 1",
	} {
		if out := post(length); !strings.Contains(out, want) {
			t.Errorf("length %s: %s", length, out)
		}
	}
	if len(lengths) > 0 {
		t.Error("the server got a complete body of another length")
	}
}

// Programs with a garbage collector free handles late or never, and often don't read a response.
func TestComponentsSendAnyNumberOfRequests(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.ComponentC(t, "testdata/components/fetch.c"))
	host := strings.TrimPrefix(newServer(t).URL, "http://")
	exit, out := run(
		t, e, m, Spec{Session: newEngines().session(t, "guest", everything...)}, "PUT", host, "/echo", "x", "", "1000",
	)
	if !strings.Contains(out, "body: 1000, end: 1") {
		t.Errorf("%+v\n%s", exit, out)
	}
}

func TestStoppedComponentsAbandonTheirRequests(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.ComponentC(t, "testdata/components/fetch.c"))
	server := newServer(t)
	for _, path := range []string{"/never", "/endless"} {
		i, err := e.Instantiate(t.Context(), m, Spec{
			MemoryLimit: 16 * mib, Session: newEngines().session(t, "guest", everything...),
			Args: []string{"fetch", "PUT", strings.TrimPrefix(server.URL, "http://"), path, "x"},
		})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithTimeout(t.Context(), 200*time.Millisecond)
		if exit := i.Run(ctx); !exit.Interrupted {
			t.Errorf("%s: %+v", path, exit)
		}
		stop()
	}
}

func TestComponentsUseTheClustersServices(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.ComponentC(t, "testdata/components/services.c"))
	services := newEngines()
	listener := services.session(t, "listener", everything...)
	id, err := listener.Subscribe(t.Context(), "messaging", "jobs.*", false)
	if err != nil {
		t.Fatal(err)
	}
	spec := Spec{Env: map[string]string{"FLAVOR": "blue"}, Session: services.session(t, "guest", everything...)}
	want := "exists=0\ngreeting=hello\ncount=42\nfirst swap=1,1\ngreeting=swapped\nkeys=2\n" +
		"found=50 of 100\nlong key=the key has 1000 bytes; the limit is 512\nflavor=blue\n" +
		"WARN kitchen: the milk is sour\nmetadata=1\nsent=1\n"
	if exit, out := run(t, e, m, spec); exit != (Exit{HasCode: true}) || out != want {
		t.Errorf("%+v\n%s", exit, out)
	}
	if _, message, err := listener.Receive(t.Context(), id, time.Minute); err != nil || string(message.Data) != "do it" {
		t.Errorf("received %+v, %v", message, err)
	}
	spec.Session = services.session(t, "guest", "kv=kv:read")
	if _, out := run(t, e, m, spec); out != "exists=1\nset failed with 1\n" {
		t.Errorf("with a grant for reading:\n%s", out)
	}
}

func TestDescriptionsNameImportsAndExports(t *testing.T) {
	for name, c := range map[string]struct {
		file []byte
		want Description
	}{
		"component": {text(t, "missing"), Description{
			Kind: KindComponent, Imports: []string{"wasi:nn/tensor@0.2.0-rc-2024-10-28", "wasi:cli/stdin@0.2.7"},
			Exports: []string{"wasi:cli/run@0.2.0"},
		}},
		"module": {tiny(oneFunction, exportStart, emptyCode), Description{Kind: KindModule}},
		"handler": {tiny(oneFunction, section(7, append([]byte("\x01\x15"+handleFunction), 0, 0)...), emptyCode),
			Description{Kind: KindHandler}},
		// Go writes the size of each section with five bytes.
		"long size": {tiny([]byte{0, 0x81, 0x80, 0x80, 0x80, 0, 0}), Description{Kind: KindModule}},
		"text":      {[]byte("hello"), Description{Kind: KindModule}},
	} {
		got, err := Describe(bytes.NewReader(c.file), int64(len(c.file)))
		if err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}
