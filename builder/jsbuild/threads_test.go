package jsbuild_test

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

func TestProcessesImportAllNamesAndLearnWhoWantsThreads(t *testing.T) {
	t.Parallel()
	o := project(t, files{
		"package.json": "{}",
		"src/index.ts": `import { parseArgs } from 'util'; import { sep } from 'path/win32'; import { spawn } from 'child_process';
			import pool from '@a/pool'; console.log(typeof parseArgs, sep, typeof spawn, pool)`,
		"node_modules/@a/pool/index.js": "module.exports = typeof require('worker_threads').SHARE_ENV",
	})
	o.Settings.Process = true
	result := build(t, o)
	_, got := jstest.OpenProviders(t, false).RunProcess(t.Context(), t, jstest.App{Script: result.Script})
	if want := "function \\ function symbol\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if notes := result.Notes; len(notes) != 2 || !strings.Contains(notes[0], "node:child_process is imported by index.ts;") ||
		!strings.Contains(notes[1], "threads, but node:worker_threads is imported by @a/pool;") {
		t.Errorf("got the notes %q", notes)
	}
}

func TestProjectStartsFilesThatNothingImports(t *testing.T) {
	t.Parallel()
	all := files{
		"package.json": `{"type": "module"}`,
		"a.js": `import { fork } from 'node:child_process'; import { once } from 'node:events';
			import { Worker } from 'node:worker_threads';
			console.log((await once(fork(new URL('./jobs/child.js', import.meta.url)), 'message'))[0]);
			console.log(...await once(new Worker('./jobs/worker.ts', { workerData: 21 }), 'message'))`,
		"jobs/child.js": `import name from 'only-here'; process.send(await name + import.meta.main)`,
		"jobs/worker.ts": `import { parentPort, workerData } from 'worker_threads';
			import { twice } from '@/twice'; parentPort!.postMessage(twice(workerData))`,
		"lib/twice.ts":                    "export const twice = (n: number) => 2 * n",
		"tsconfig.json":                   `{"compilerOptions": {"paths": {"@/*": ["./lib/*"]}}}`,
		"node_modules/only-here/index.js": "module.exports = 'main:'",
	}
	o := asProject(t, "a.js", all)
	if got, notes := runProject(t, o, all), build(t, o).Notes; got != "main:true 42" || len(notes) > 0 {
		t.Errorf("got %q and the notes %q", got, notes)
	}
}
