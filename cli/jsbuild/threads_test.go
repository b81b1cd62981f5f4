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
