//go:build all

package runtime

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/runtime/component"
	"github.com/wasmatrix/wasmatrix/runtime/live"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

func mathPart(t *testing.T, name string) []byte {
	t.Helper()
	return contentOf(t, filepath.Join(guest.Texts(t, "../internal/guest/testdata/dependencies"), name+".wasm"))
}

func compileBundle(e *Engine, main []byte, dependencies ...component.Dependency) (*Module, error) {
	bundle, err := component.Bundle(main, dependencies)
	if err != nil {
		return nil, err
	}
	return compileBytes(e, bundle)
}

func TestDependenciesSatisfyTheImportsThatTheyName(t *testing.T) {
	e, sum, adder := newEngine(t), mathPart(t, "sum"), mathPart(t, "adder")
	for _, c := range []struct {
		name, export string
		code         int32
		refusal      string
	}{
		{name: "acme:math/add@1.0.0", code: 42},
		{name: "acme:math/add", code: 42},
		{name: "acme:math@1.1.0", code: 42},
		{name: "acme:math", code: 42},
		{name: "acme:math/add", export: "acme:math/subtract", code: 38},
		{name: "acme:math/add", export: "acme:math/signed", refusal: "the dependency acme:math/add doesn't fit the component"},
		{name: "acme:math/add", export: "other", refusal: "it doesn't export other, only acme:math/add@1.2.0, acme:math/subtract"},
		{name: "acme:math@2.0.0", refusal: "no such import; beside WASI, it imports acme:math/add@1.0.0"},
		{name: "acme:mat", refusal: "no such import"},
	} {
		m, err := compileBundle(e, sum, component.Dependency{Name: c.name, Export: c.export, Wasm: adder})
		if err != nil {
			if c.refusal == "" || !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("%+v: %v", c, err)
			}
			continue
		}
		if exit, _ := run(t, e, m, Spec{}); exit != (Exit{HasCode: true, Code: c.code}) || c.refusal != "" {
			t.Errorf("%+v: %+v", c, exit)
		}
		m.Release()
	}
}

func TestWrongDependenciesAreNamed(t *testing.T) {
	e, sum, adder := newEngine(t), mathPart(t, "sum"), mathPart(t, "adder")
	runs := contentOf(t, filepath.Join(guest.Texts(t, "testdata/components"), "runs.wasm"))
	refusal := func(_ *Module, err error) string {
		if err == nil {
			return "none"
		}
		return err.Error()
	}
	math := component.Dependency{Name: "acme:math", Wasm: adder}
	bundle, err := component.Bundle(sum, []component.Dependency{math})
	if err != nil {
		t.Fatal(err)
	}
	for want, got := range map[string]string{
		"acme:math/add@1.0.0, which wasmatrix does not provide: name the component that exports it under `dependencies`": refusal(
			compileBytes(e, sum)),
		"the dependency wasi:cli/run imports acme:math/add@1.0.0": refusal(
			compileBundle(e, runs, component.Dependency{Name: "wasi:cli/run", Wasm: sum})),
		"it satisfies the import acme:math/add@1.0.0, and so does acme:math;": refusal(
			compileBundle(e, sum, math, component.Dependency{Name: "acme:math/add", Wasm: adder})),
		"dependency acme:math: it is not a component": refusal(
			compileBundle(e, sum, component.Dependency{Name: "acme:math", Wasm: tiny()})),
		"can't have dependencies: it is not a component": refusal(compileBundle(e, tiny(), math)),
		"the list of dependencies is damaged": refusal(
			compileBytes(e, bytes.Replace(bundle, []byte(`{"`), []byte(`["`), 1))),
		"the dependency acme:math has no export named `acme": refusal(
			compileBytes(e, bytes.Replace(bundle, []byte("@1.2.0"), []byte("@9.9.9"), 1))),
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	what, err := Describe(bytes.NewReader(bundle), int64(len(bundle)))
	if err != nil || !what.IsBundle || !slices.Equal(what.Exports, []string{"wasi:cli/run@0.2.0"}) {
		t.Errorf("%+v, %v", what, err)
	}
}

// asDependency returns a module whose main function is that of a dependency. main is runs or
// runs-async.
func asDependency(t *testing.T, e *Engine, main, path string, inherits ...string) *Module {
	t.Helper()
	m, err := compileBundle(e, contentOf(t, filepath.Join(guest.Texts(t, "testdata/components"), main+".wasm")),
		component.Dependency{Name: "wasi:cli/run", Inherits: inherits, Wasm: contentOf(t, path)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.Release)
	return m
}

func TestDependencyGetsOnlyWhatItInherits(t *testing.T) {
	e := newEngine(t)
	services, fetch := withSQL(sqltest.Open(t)), guest.ComponentC(t, "testdata/components/fetch.c")
	uses, eval := guest.ComponentC(t, "testdata/components/services.c"), guest.AsyncQuickJS(t, "testdata/sql/spin/eval")
	request := []string{"PUT", strings.TrimPrefix(newServer(t).URL, "http://"), "/echo", "x"}
	query := []string{`await attempt(() => sqlite3.Connection.open('default').execute('SELECT 7', []).rows);
		await attempt(() => variables3.get('flavor'))`}
	for _, c := range []struct {
		main, path, inherits string
		args                 []string
		want, without        string
	}{
		{"runs", uses, "", nil, "open failed", ""},
		{"runs", uses, "environment files sqlite_databases variables allowed_outbound_hosts", nil, "open failed", ""},
		{"runs", uses, "key_value_stores environment", nil, "greeting=swapped", "blue"},
		{"runs", uses, "key_value_stores variables", nil, "flavor=blue", "sent=1"},
		{"runs", uses, "all", nil, "sent=1", ""},
		{"runs", fetch, "environment key_value_stores", request, "failed with 16", ""},
		{"runs", fetch, "environment allowed_outbound_hosts", request, "status: 201", ""},
		{"runs-async", eval, "environment", query, "access-denied", "blue"},
		{"runs-async", eval, "environment sqlite_databases", query, "integer(7)", "blue"},
		{"runs-async", eval, "environment variables", query, "blue", "integer(7)"},
	} {
		spec := Spec{
			Env: map[string]string{"FLAVOR": "blue", "flavor": "blue"}, MemoryLimit: 256 * mib,
			Session: services.session(t, "guest", append(slices.Clone(everything), mayWrite)...),
		}
		_, out := run(t, e, asDependency(t, e, c.main, c.path, strings.Fields(c.inherits)...), spec, c.args...)
		if !strings.Contains(out, c.want) || c.without != "" && strings.Contains(out, c.without) {
			t.Errorf("%s with %q printed:\n%s", filepath.Base(c.path), c.inherits, out)
		}
	}
}

func TestDependencyOfAProcessListensOnlyIfItInheritsAll(t *testing.T) {
	e, server := newEngine(t), guest.Server(t, false)
	spec := Spec{Process: &Process{Guest: live.New()}}
	if _, out := run(t, e, asDependency(t, e, "runs", server), spec, "3000"); out != "can't listen on 80: error 1\n" {
		t.Errorf("a dependency without arguments, variables and sockets printed %q", out)
	}
	s := launchServer(t, e, asDependency(t, e, "runs", server, fact.Inheritable()...), Spec{})
	if exit := <-s.ended; exit.Code != 1 {
		t.Errorf("%+v", exit)
	}
	s.hasSaid("a dependency wants to listen on a port, which it may only if it inherits all")
	startServer(t, e, asDependency(t, e, "runs", server, fact.InheritAll), Spec{}).answers("/port", "200 8080")
}

func TestDependencyHasNeitherTheFilesNorTheStreamsOfItsComponent(t *testing.T) {
	e, peek := newEngine(t), guest.ComponentC(t, "testdata/components/peek.c")
	for inherits, want := range map[string][2]string{
		"environment": {"", "no file, 0 bytes"}, "files": {"", "a file, 0 bytes"}, "all": {"a file, 4 bytes", ""},
	} {
		var stdout, stderr buffer
		spec := Spec{Stdin: strings.NewReader("body"), Stdout: &stdout, Stderr: &stderr, Scratch: mib, MemoryLimit: 64 * mib}
		i, err := e.Instantiate(t.Context(), asDependency(t, e, "runs", peek, inherits), spec)
		if err != nil {
			t.Fatal(err)
		}
		if exit := i.Run(t.Context()); [2]string{stdout.String(), stderr.String()} != want {
			t.Errorf("with %s, it printed %q and %q: %+v", inherits, &stdout, &stderr, exit)
		}
	}
}
