//go:build all

//test:norace

package runtime

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

const reactor = "-mexec-model=reactor"

func contentOf(tb testing.TB, path string) []byte {
	tb.Helper()
	wasm, err := os.ReadFile(path)
	if err != nil {
		tb.Fatal(err)
	}
	return wasm
}

// The guest prints with WASI preview 1, and counts its requests.
func TestModulesWithWorldsAnswerEachRequestWithAFreshGuest(t *testing.T) {
	e := newEngine(t)
	path := guest.WorldC(t, "testdata/components/handler.c", reactor)
	s := Spec{MemoryLimit: 16 * mib, Request: httptest.NewRequest(http.MethodGet, "/", nil)}
	pool, err := e.NewPool(t.Context(), compile(t, e, path), s)
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	if why := pool.WhyNew(); why != "" {
		t.Errorf("guests are not restored: %s", why)
	}
	for n := range 3 {
		var out strings.Builder
		answer, sent := httptest.NewRecorder(), strings.Repeat("body", 50_000*n)
		s.Stdout, s.Response, s.Request = &out, answer, httptest.NewRequest(http.MethodPost, "/a?b", strings.NewReader(sent))
		i := pool.Reuse(t.Context(), s)
		if i == nil {
			if i, err = pool.Instantiate(t.Context(), s); err != nil {
				t.Fatal(err)
			}
		}
		exit := i.Run(t.Context())
		if exit != (Exit{HasCode: true}) || out.String() != "request 1\n" || answer.Code != 201 || answer.Body.String() != sent {
			t.Errorf("request %d: %+v, output %q, status %d, %d bytes", n, exit, &out, answer.Code, answer.Body.Len())
		}
	}
	wasm := contentOf(t, path)
	if d, err := Describe(bytes.NewReader(wasm), int64(len(wasm))); err != nil || !d.OnlyHandlesHTTP() {
		t.Errorf("described as %+v: %v", d, err)
	}
}

func TestCommandsWithWorldsUseTheBucketsAndVariablesOfTheirApp(t *testing.T) {
	e, services := newEngine(t), newEngines()
	m := compile(t, e, guest.WorldC(t, "testdata/components/services.c"))
	for grant, want := range map[string]string{
		"kv=kv:read,kv:write,kv:bucket:shop.default": "\nflavor=lime\n", "kv=kv:read,kv:write": "open failed with 1\n",
	} {
		_, out := run(t, e, m, Spec{App: shop{"FLAVOR": "lime"}, Session: services.session(t, "shop.api", grant)})
		if !strings.Contains(out, want) {
			t.Errorf("with %s: got %q, want %q", grant, out, want)
		}
	}
	if got := string(services.buckets["shop.default"]["count"].Value); got != "42" {
		t.Errorf("the app's bucket has the count %q", got)
	}
}

func TestSpinsCronHandlersRunAsCommands(t *testing.T) {
	e := newEngine(t)
	const file = "testdata/components/cron.c"
	for kind, path := range map[string]string{"module": guest.WorldC(t, file, reactor), "component": guest.ComponentC(t, file)} {
		m, before := compile(t, e, path), time.Now().Unix()
		exit, out := run(t, e, m, Spec{App: shop{}})
		var at int64
		if _, err := fmt.Sscanf(out, "prepared 1 at %d\n", &at); err != nil || exit != (Exit{HasCode: true}) ||
			at < before || at > time.Now().Unix() {
			t.Errorf("%s: %+v, output %q: %v", kind, exit, out, err)
		}
		exit, out = run(t, e, m, Spec{App: shop{"failure": "no stock"}})
		if exit != (Exit{HasCode: true, Code: 1}) || !strings.HasSuffix(out, "\nno stock\n") {
			t.Errorf("%s that fails: %+v, output %q", kind, exit, out)
		}
	}
}

// splitWorld returns a module without its section component-type, and the content of that.
func splitWorld(tb testing.TB, path string) (module, world []byte) {
	tb.Helper()
	wasm, name := contentOf(tb, path), []byte("\x0ecomponent-type")
	at := bytes.LastIndex(wasm, name)
	if at < 0 {
		tb.Fatalf("%s has no world", path)
	}
	return wasm[:at-len(leb(uint32(len(wasm)-at)))-1], wasm[at+len(name):]
}

func withWorld(module, world []byte) []byte {
	return slices.Concat(module, section(0, append([]byte("\x0ecomponent-type"), world...)...))
}

// The SDKs for Spin 2 and 3 write version 3 of the format. The first one doesn't name the type
// around the world after it, so Spin's file server had no world.
func TestWorldsMayBeginWithTheirVersion(t *testing.T) {
	module, world := splitWorld(t, guest.WorldC(t, "testdata/components/cron.c", reactor))
	e, renamed := newEngine(t), bytes.Replace(world, []byte("\x00\x04cron"), []byte("\x00\x04pack"), 1)
	if bytes.Equal(renamed, world) {
		t.Fatal("the type around the world has another name")
	}
	m, err := compileBytes(e, withWorld(module, append([]byte("\x03\x00\x04cron"), renamed...)))
	if err != nil {
		t.Fatal(err)
	}
	defer m.Release()
	if exit, out := run(t, e, m, Spec{}); exit != (Exit{HasCode: true}) || !strings.HasPrefix(out, "prepared 1") {
		t.Errorf("%+v, output %q", exit, out)
	}
}

// A library can leave its world in a command, even one in a format that we don't know.
func TestWorldsWithoutImportsLeaveCommandsAsTheyAre(t *testing.T) {
	m, err := compileBytes(newEngine(t), withWorld(caller(1, nil), []byte("unknown")))
	if err != nil {
		t.Fatal(err)
	}
	defer m.Release()
	if !m.SpeaksCGI() {
		t.Error("the module is no command")
	}
}

func TestModulesWithWorldsThatCannotRunAreRejected(t *testing.T) {
	e := newEngine(t)
	module, world := splitWorld(t, guest.WorldC(t, "testdata/components/cron.c", reactor))
	replaced := func(b []byte, old, with string) []byte { return bytes.ReplaceAll(b, []byte(old), []byte(with)) }
	const missing = "imports fermyon:spin/variables@2.0.0#get, which"
	whole := withWorld(module, world)
	handler := contentOf(t, guest.WorldC(t, "testdata/components/handler.c", reactor))
	for name, c := range map[string]struct {
		wasm []byte
		want string
	}{
		"stripped":    {module, "don't strip its custom sections"},
		"empty":       {withWorld(module, nil), "can't be linked by its sections component-type (unexpected end)"},
		"truncated":   {withWorld(module, world[:len(world)/2]), "can't be linked by its sections"},
		"newer":       {withWorld(module, replaced(world, "encoding\x04", "encoding\x05")), "unknown format 5"},
		"other world": {withWorld(module, append([]byte("\x03\x00\x01x"), world...)), missing},
		"other types": {withWorld(module, replaced(world, "undefined", "unwritten")), missing},
		"unknown":     {replaced(whole, "variables", "variances"), "imports fermyon:spin/variances@2.0.0#get, which"},
		"no realloc":  {replaced(whole, "cabi_realloc", "cabi_realloq"), "`realloc` is required"},
		"no handler":  {replaced(whole, "cron-event", "cron-evens"), "does not export wasi:cli/run"},
		"start":       {slices.Concat(whole, section(8, 0)), "has a start section"},
		"other core":  {replaced(handler, "[method]incoming-request.scheme\x00", "[resource-drop]outgoing-request\x00"), "its world"},
		"async":       {replaced(handler, "[constructor]fields\x00", "[async-lower]fields\x00"), "--target wasm32-wasip2"},
		"Spin 1":      {replaced(module, "\x1bcabi_post_handle-cron-event", "\x1binbound-http#handle-request"), "SDK for Spin 1"},
		"Spin 2":      {contentOf(t, guest.Texts(t, "testdata/components")+"/spin2.wasm"), "SDK for Spin 1 or 2: build it with"},
		"TinyGo":      {contentOf(t, guest.Texts(t, "testdata/components")+"/tinygo.wasm"), "Spin's SDK for TinyGo"},
	} {
		_, err := compileBytes(e, c.wasm)
		if _, ok := errors.AsType[*InvalidModuleError](err); !ok || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

// `spin registry push` turns the file server into a component, which imports these names. The host
// lacked them, because the encoder of its interfaces drops a type that no function uses.
func TestComponentsOfSpin2FindTheSecondNamesOfTypes(t *testing.T) {
	e := newEngine(t)
	compile(t, e, guest.Texts(t, "testdata/components")+"/aliases.wasm")
}

// Linking must explain damaged and hostile sections, without a panic.
func FuzzWorlds(f *testing.F) {
	module, world := splitWorld(f, guest.WorldC(f, "testdata/components/cron.c", reactor))
	f.Add(world)
	f.Add(append([]byte("\x03\x01\x04cron"), world...))
	e := newEngine(f)
	f.Fuzz(func(t *testing.T, world []byte) {
		for _, wasm := range [][]byte{withWorld(module, world), slices.Concat(module, world)} {
			if !runsAsComponent(wasm) {
				continue
			}
			_, err := e.link(wasm)
			if _, explained := errors.AsType[*InvalidModuleError](err); err != nil && !explained {
				t.Errorf("unexplained error: %v", err)
			}
		}
	})
}
