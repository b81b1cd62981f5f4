package node_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// Node.js passes the same files, except for process.js. The tests of AsyncLocalStorage need the
// bundler, and are in builder/jsbuild.
func TestModulesBehaveAsInNode(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"buffer", "events", "stream", "small", "process"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			jstest.Suite(t, filepath.Join("testdata", name+".js"), jstest.App{
				Settings: script.Settings{Node: true, Bindings: []script.Binding{{Name: "LIST", Kind: script.JSON, Target: "[1]"}}},
				Spec:     runtime.Spec{Env: map[string]string{"COLOR": "blue"}},
			})
		})
	}
}

// The bundler accepts an import if package script lists it.
func TestModulesHaveTheExportsThatTheBundlerAccepts(t *testing.T) {
	t.Parallel()
	var source strings.Builder
	source.WriteString("const missing = [];")
	for _, module := range script.Modules() {
		names, _ := script.Exports(module)
		for _, name := range names {
			fmt.Fprintf(&source, "if (require(%q)[%q] === undefined) missing.push('%[1]s %[2]s');\n", module, name)
		}
	}
	source.WriteString("if (missing.length > 0) throw new Error(missing.join(', ')); export default {}")
	jstest.Start(t, jstest.App{Source: source.String(), Settings: script.Settings{Modules: script.Modules()}})
}

// The library has the loaders, and the bundler can't run the library to ask for them.
func TestLibraryHasNoModuleThatTheBundlerLacks(t *testing.T) {
	t.Parallel()
	jstest.Start(t, jstest.App{Settings: script.Settings{Modules: script.Modules()}, Source: fmt.Sprintf(`
		const listed = %q.split(' ');
		const unknown = require('node:module').builtinModules.filter((name) => !listed.includes('node:' + name));
		if (unknown.length > 0) throw new Error('script/modules.go lacks ' + unknown.join(', '));
		export default {}`, strings.Join(script.Modules(), " "))})
}

func TestOtherAppsHaveNoGlobalsOfNode(t *testing.T) {
	t.Parallel()
	jstest.Start(t, jstest.App{Source: `
		for (const name of ['Buffer', 'process', 'global']) if (name in globalThis) throw new Error(name);
		export default {}`})
}

func TestAModuleOfALaterVersionFailsTheStart(t *testing.T) {
	t.Parallel()
	_, err := jstest.TryStart(t, jstest.App{Source: "export default {}", Settings: script.Settings{Modules: []string{"node:later"}}})
	if err == nil || !strings.Contains(err.Error(), "no module node:later: upgrade the node") {
		t.Errorf("got %v", err)
	}
}
