package jsbuild_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestProvidedPackagesGiveWhatTheNativeOnesGive(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"sqlite3", "argon2"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			read := func(ending string) string {
				text, err := os.ReadFile(filepath.Join("testdata", "provided", name+ending))
				if err != nil {
					t.Fatal(err)
				}
				return string(text)
			}
			all := files{"a.js": read(".js")}
			for _, installed := range []string{"sqlite3", "argon2", "@node-rs/argon2"} {
				all["node_modules/"+installed+"/package.json"] = `{"version": "2.0.0"}`
				all["node_modules/"+installed+"/index.js"] = "throw new Error('a native add-on')"
			}
			got := runProject(t, asProject(t, "a.js", all), all)
			for line := range strings.Lines(read(".txt")) {
				rest, same := strings.CutPrefix(got, strings.TrimSpace(line))
				if !same {
					t.Fatalf("got %.300s\nNode.js gives %s", got, line)
				}
				got = strings.TrimSpace(rest)
			}
		})
	}
}

func TestLinesOfATransportSurviveAnEarlyExit(t *testing.T) {
	t.Parallel()
	const start = `const stream = new (require('thread-stream'))({ filename: 'file:///app/t.mjs', workerData: '>' });
		process.on('exit', () => stream.flushSync()); stream.write('early\n');`
	for rest, want := range map[string]string{
		"process.exit(1)": "early",
		"stream.on('ready', () => stream.write('late\\n'))": "> early > late",
	} {
		all := files{
			"a.js": start + rest, "node_modules/thread-stream/index.js": "new (require('worker_threads').Worker)()",
			"t.mjs": `import { Writable } from 'stream';
				export default (mark) => new Writable({ write: (line, _, done) => done(console.log(mark, String(line))) })`,
		}
		if got := runProject(t, asProject(t, "a.js", all), all); got != want {
			t.Errorf("%s: got %q, want %q", rest, got, want)
		}
	}
}
