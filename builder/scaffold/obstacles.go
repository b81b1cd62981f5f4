package scaffold

import (
	"maps"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
)

const (
	isNative      = "it is a native add-on; "
	startsProgram = "it starts another program; "
)

// obstacles has advice for well-known packages of Node.js that can't work in a guest.
var obstacles = []struct{ packages, advice string }{
	{"canvas @napi-rs/canvas skia-canvas", isNative + "use pureimage, or @resvg/resvg-wasm for SVG"},
	{"@resvg/resvg-js", isNative + "use @resvg/resvg-wasm"},
	{"@node-rs/bcrypt", isNative + "use bcrypt, which reads the same hashes"},
	{"libsql @libsql/client", isNative + "use better-sqlite3 for a file, or @libsql/client/web for a server"},
	{"level classic-level leveldown lmdb duckdb @duckdb/node-api", isNative + "keep the data in SQLite, with better-sqlite3"},
	{"re2", isNative + "use re2js"},
	{"pg-native", isNative + "use pg"},
	{"puppeteer playwright", startsProgram + "connect to a browser on another server"},
	{"fluent-ffmpeg ffmpeg-static node-pty simple-git execa gm", startsProgram + "run that program on another server"},
	{"piscina tinypool", "its threads share memory; use workerpool, or a Worker of node:worker_threads"},
}

// optionalAddOns only make other packages faster.
var optionalAddOns = strings.Fields("bufferutil utf-8-validate fsevents cpu-features msgpackr-extract")

// noteObstacles names the dependencies that can't work. The deploy names those of other packages.
func (n *nodeProject) noteObstacles() {
	for _, name := range slices.Sorted(maps.Keys(n.manifest.Dependencies)) {
		at := slices.IndexFunc(obstacles, func(o struct{ packages, advice string }) bool {
			return slices.Contains(strings.Fields(o.packages), name)
		})
		dir := n.installed(name)
		if at >= 0 {
			n.notef("%s can't work: %s", name, obstacles[at].advice)
		} else if n.has(dir+"/binding.gyp") && !jsbuild.Provides(name, n.local(dir)) && !slices.Contains(optionalAddOns, name) {
			n.notef("%s can't work: %suse a package in JavaScript or WebAssembly", name, isNative)
		}
	}
}
