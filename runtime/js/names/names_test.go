package names_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

const exportsOfNode = "../script/node-exports.txt"

func TestProcessesHaveEachExportOfNode(t *testing.T) {
	t.Parallel()
	if wrong := run(t, fmt.Sprintf(`import { unset } from './gaps';
		const aliases = { sys: 'util', 'inspector/promises': 'inspector' };
		for (const line of %q.trim().split('\n')) {
			const [name, ...entries] = line.slice('node:'.length).split(' ');
			const module = globalThis[Symbol.for('wasmatrix.module')]('node:' + name);
			const mayBeUnset = ['exitCode', ...(unset[aliases[name] ?? name]?.split(' ') ?? [])];
			for (const entry of entries) {
				const key = entry.replace('()', ''), type = typeof module[key];
				const fits = type === 'undefined' ? mayBeUnset.includes(key) : (type === 'function') === (key !== entry);
				if (!(key in module) || !fits) console.log(name, entry, 'is', type);
			}
		}`, read(t, exportsOfNode))); wrong != "" {
		t.Error(wrong)
	}
}

func TestFunctionsThatDoNotWorkSayTheirName(t *testing.T) {
	t.Parallel()
	run(t, `import { throwing } from './gaps'; import { throws } from 'node:assert';
		for (const [name, keys] of Object.entries(throwing)) {
			const module = require('wasmatrix:lacking')('node:' + name);
			for (const key of keys.split(/\s+/)) {
				const error = { message: 'wasmatrix lacks ' + key + ' of node:' + name };
				throws(() => module[key](), error);
				throws(() => new (class extends module[key] {})(), error);
			}
		}`)
}

func TestFurtherExportsBehaveAsInNode(t *testing.T) {
	t.Parallel()
	compareUses(t, run(t, "import './testdata/uses.js'"))
}

// Node.js 25.8 passes these checks, too.
func TestModulesGiveTheResultsOfNode(t *testing.T) {
	t.Parallel()
	if output := run(t, "import './testdata/results.js'"); output != "done\n" {
		t.Error(output)
	}
}

func TestAssigningTheLargestLengthNamesTheGap(t *testing.T) {
	t.Parallel()
	run(t, `import buffer from 'node:buffer'; import { throws } from 'node:assert';
		throws(() => (buffer.kMaxLength = 1), /lacks a way to change kMaxLength/)`)
}

func TestOtherProgramsAreMissing(t *testing.T) {
	t.Parallel()
	const logged = "wasmatrix can't start other programs, so the app is told that no-such-tool is missing\n"
	if output := run(t, "import './testdata/child.js'"); output != logged+"done\n" {
		t.Errorf("got %q", output)
	}
}

// Node.js 22 passes these checks, too.
func TestPackagesFindWhatTheyLookAtWhileLoading(t *testing.T) {
	t.Parallel()
	if output := run(t, "import './testdata/loading.js'"); output != "piped\ndone\n" {
		t.Error(output)
	}
}

func TestBindingsThatDoNotWorkSayTheirName(t *testing.T) {
	t.Parallel()
	run(t, `import { throws } from 'node:assert';
		throws(() => process.binding('spawn_sync'), /lacks process.binding\('spawn_sync'\)/);
		throws(() => process.binding('fs').open(), /lacks open of .*binding fs/)`)
}

func TestZstandardWorksWithinItsLimits(t *testing.T) {
	t.Parallel()
	run(t, "import './testdata/zstd.js'")
}

func compareUses(t *testing.T, output string) {
	t.Helper()
	got, want := strings.Split(output, "\n"), strings.Split(read(t, "testdata/uses.txt"), "\n")
	if len(got) != len(want) {
		t.Fatalf("got %d lines, want %d:\n%s", len(got), len(want), output)
	}
	for n := range got {
		if got[n] != want[n] {
			t.Errorf("line %d:\ngot  %s\nwant %s", n+1, got[n], want[n])
		}
	}
}

// run returns the output of a process that must succeed.
func run(t *testing.T, source string) string {
	t.Helper()
	exit, output := jstest.OpenProviders(t, false).RunProcess(t.Context(), t, jstest.App{Source: source})
	if exit != (runtime.Exit{HasCode: true}) {
		t.Fatalf("%+v\n%s", exit, output)
	}
	return output
}

func read(t *testing.T, file string) string {
	t.Helper()
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
