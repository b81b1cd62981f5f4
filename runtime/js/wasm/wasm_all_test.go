//go:build all

package wasm_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
	"github.com/wasmatrix/wasmatrix/runtime/js/wasm"
)

// appWith returns an app whose handler has a body, and the exports w.
func appWith(t testing.TB, body string) jstest.App {
	t.Helper()
	app := jstest.App{Settings: script.Settings{Modules: []string{script.WebAssembly}}, Source: `import open from 'wasmatrix:wasm';
		const create = (call = () => {}) => new WebAssembly.Instance(open('all.wasm'), { js: { call } }).exports, w = create();
		export default { scheduled() { ` + body + ` } }`}
	dir := guest.Texts(t, "testdata")
	for _, name := range []string{"all.wasm", "borrows.wasm"} {
		content, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		app.Imported = append(app.Imported, script.File{Name: name, Content: content})
	}
	return app
}

func TestInstances(t *testing.T) { jstest.Suite(t, "testdata/wasm.js", appWith(t, "")) }

func TestInstancesUseTheFuelOfTheirScript(t *testing.T) {
	for body, want := range map[string]runtime.Exit{
		"for (let n = 0; n < 200; n++) create().spin(1)":         {HasCode: true},
		"for (let n = 0; n < 200; n++) create().spin(3e6)":       {OutOfFuel: true},
		"try { w.spin(0) } catch {}":                             {OutOfFuel: true},
		"try { create(() => { for (;;); }).around(0) } catch {}": {OutOfFuel: true},
	} {
		app := appWith(t, body)
		app.Spec.Fuel = 1e9
		if got := jstest.Start(t, app).Run(t.Context(), nil); got != want {
			t.Errorf("%s: got %+v, want %+v", body, got, want)
		}
	}
}

type printing func([]byte)

func (p printing) Write(b []byte) (int, error) {
	p(b)
	return len(b), nil
}

func TestInstancesStopWithTheirScript(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	app := appWith(t, "console.log(); for (;;) try { w.spin(0) } catch {}")
	app.Spec.Stdout = printing(func([]byte) { time.AfterFunc(10*time.Millisecond, cancel) })
	if exit := jstest.Start(t, app).Run(ctx, nil); !exit.Interrupted {
		t.Errorf("got %+v", exit)
	}
}

func TestReusedGuestsKeepTheirInstances(t *testing.T) {
	app, output := appWith(t, "w.grow(9); console.log(w.count.value, w.load(0))"), ""
	app.Spec.Reuse, app.Spec.Stdout = true, printing(func(b []byte) { output += string(b) })
	guests := jstest.Start(t, app)
	guests.Run(t.Context(), nil)
	if exit := guests.Run(t.Context(), nil); output != "2n 9\n3n 10\n" {
		t.Errorf("got %q and %+v", output, exit)
	}
}

// The node adapts a module in its own process, so no bytes may make that panic.
func FuzzCheck(f *testing.F) {
	for _, file := range appWith(f, "").Imported {
		for size := range len(file.Content) + 1 {
			f.Add(file.Content[:size])
		}
	}
	f.Fuzz(func(t *testing.T, module []byte) {
		if wasm.Check(module) == nil && runtime.Check(module) != nil {
			t.Error("bytes that are no module were accepted")
		}
	})
}

// The first process of a node also paid for compiling the library, which takes more than this.
func TestCodeThatAProcessCompilesUsesItsFuel(t *testing.T) {
	app := appWith(t, "")
	app.Source = fmt.Sprintf(`const module = new WebAssembly.Module(Uint8Array.fromHex('%x'));
		console.log('compiled');
		try { new WebAssembly.Instance(module, { js: { call() {} } }).exports.spin(0) } catch {}`, app.Imported[0].Content)
	app.Imported, app.Spec.Fuel = nil, 1e9
	if exit, output := jstest.OpenProviders(t, false).RunProcess(t.Context(), t, app); !exit.OutOfFuel || output != "compiled\n" {
		t.Errorf("got %+v and %q", exit, output)
	}
}

func TestProcessCompilesOnlySoManyModules(t *testing.T) {
	app := appWith(t, "")
	app.Imported, app.Source = nil, `for (let n = 0; n < 200; n++)
		try { new WebAssembly.Module(Uint8Array.of(0, 97, 115, 109, 1, 0, 0, 0, 0, 2, 0, n)) }
		catch (error) { console.log(n, error.message); break }`
	_, output := jstest.OpenProviders(t, false).RunProcess(t.Context(), t, app)
	if !strings.HasPrefix(output, "128 ") || !strings.Contains(output, "has compiled 128 modules") {
		t.Error(output)
	}
}
