package deploy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/appfile"
)

func TestBuildRunsUnlessAllItsResultsAreNewerThanItsSources(t *testing.T) {
	const unnamed = "the app file doesn't name what it writes"
	for _, c := range []struct{ setting, value, oldestFirst, want string }{
		{"module", "a.wasm", "a.c a.wasm", ""},
		{"module", "a.wasm", "a.wasm a.c", "a.c is newer than a.wasm"},
		{"module", "a.wasm", "a.c", "a.wasm is missing"},
		{"module", "a.wasm", "a.c a.wasm .swap app.db node_modules/a.js", ""},
		{"module", "dist/a.js", "a.ts dist/a.js", ""},
		{"module", "dist/a.js", "dist/a.js a.ts", "a.ts is newer than dist/a.js"},
		{"module", "server.js", "page.vue server.js dist/page.js", unnamed},
		{"module", "node_modules/next/start.js", "page.js node_modules/next/start.js", unnamed},
		{"static", "out", "out/.keep a.md out/a.html", ""},
		{"static", "out", "out/a.css a.scss out/index.html", "a.scss is newer than out"},
		{"static", "out", "a.md out/.keep", "out is missing"},
	} {
		a := &Source{dir: t.TempDir(), File: &appfile.File{Components: []appfile.Component{{Values: []appfile.Value{
			{Setting: "build", Words: []string{"make"}}, {Setting: c.setting, Words: []string{c.value}},
		}}}}}
		for n, name := range strings.Fields(c.oldestFirst) {
			writeAt(t, a.Local(name), time.Unix(int64(1e9+n), 0))
		}
		if got := a.whyStale(); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func writeAt(t *testing.T, path string, modified time.Time) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chtimes(path, modified, modified); err != nil {
		t.Fatal(err)
	}
}
