package jsbuild_test

import (
	"strings"
	"testing"
)

// The files are laid out as in a standalone build.
func TestNextJSGetsNotesOnlyForTheAppsOwnCode(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ server, route, want string }{
		{"", `require("path"); require("next/dist/server/start.js"); require("better-sqlite3"); require("missing")`, ""},
		{"", `e.x("node:dgram",()=>require("node:dgram"))`, "nodes lack node:dgram;"},
		{"", `e.y("canvas-90e2652d1716b047")`, "native add-ons of canvas;"},
		{"", `require("cluster")`, ""},
		{"require('http2')", "", "nodes lack node:http2;"},
	} {
		notes := build(t, asProject(t, "server.js", files{
			"package.json": "{}", "server.js": "require('next/dist/server/start.js');" + c.server,
			".next/server/pages-manifest.json": "{}", ".next/server/chunks/[root].js": c.route,
			"node_modules/next/dist/server/start.js": `require('child_process'); require('worker_threads'); require('http2');
				require('canvas'); require('fs').chmod()`,
			"node_modules/canvas/index.js": "require('./canvas.node')", "node_modules/canvas/canvas.node": "",
			"node_modules/better-sqlite3/package.json": `{"name": "better-sqlite3"}`,
		})).Notes
		if len(notes) != min(len(c.want), 1) || !strings.Contains(strings.Join(notes, ""), c.want) {
			t.Errorf("%+v: the notes are %q", c, notes)
		}
	}
}
