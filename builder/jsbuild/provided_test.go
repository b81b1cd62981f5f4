package jsbuild_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestProvidedPackagesGiveWhatTheNativeOnesGive(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"sqlite3", "sqlite3-order", "sqlite-values", "argon2", "passwords"} {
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
			for _, installed := range []string{"sqlite3", "better-sqlite3", "argon2", "@node-rs/argon2", "bcrypt", "bcryptjs"} {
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

// In Node.js, these calls are slow, but they neither end the process nor block other logins.
func TestCostlyPasswordsAndHashesHarmNoOtherCall(t *testing.T) {
	t.Parallel()
	all := files{"a.js": `const [argon2, bcrypt, bcryptjs] = [require('argon2'), require('bcrypt'), require('bcryptjs')];
		const show = (promise) => promise.then(String, (error) => error.message).then(console.log);
		(async () => {
			const [stored, old] = [await argon2.hash('a', { memoryCost: 32, timeCost: 1 }), bcrypt.hashSync('a', 4)];
			await show(argon2.verify(stored, { length: 2e8 }));
			await show(argon2.verify(stored + ','.repeat(1e6), 'a'));
			await show(argon2.verify(stored.replace('m=32', 'm=4000000000'), 'a'));
			await show(argon2.verify(stored.replace('t=1', 't=4000000000'), 'a'));
			await show(bcryptjs.compare('\ud800'.repeat(2e7), old));
			show(argon2.verify(stored.replace('t=1', 't=16000000'), 'a'));
			show(bcrypt.compare('a', old.replace('$04$', '$31$')));
			await show(Promise.all([argon2.verify(stored, 'a'), bcrypt.compare('a', old)]));
			process.exit();
		})()`}
	for _, name := range []string{"argon2", "bcrypt", "bcryptjs"} {
		all["node_modules/"+name+"/index.js"] = ""
	}
	lines := strings.Split(projectOutput(t, asProject(t, "a.js", all), all), "\n")
	wanted := []string{"a length of at most", "characters", "raise --memory", "time cost of at most", "false", "true,true"}
	for n, want := range wanted {
		if n >= len(lines) || !strings.Contains(lines[n], want) {
			t.Fatalf("line %d lacks %q: %q", n+1, want, lines)
		}
	}
}

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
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
