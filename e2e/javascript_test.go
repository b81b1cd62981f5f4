//go:build all

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/runtime/js/quickjs"
)

// scriptProject is a directory with source files.
type scriptProject struct {
	t   *testing.T
	dir string
}

func newScriptProject(t *testing.T) scriptProject {
	t.Helper()
	p := scriptProject{t, t.TempDir()}
	p.write("package.json", "{}")
	return p
}

// write returns the path of the file.
func (p scriptProject) write(name, content string) string {
	p.t.Helper()
	path := filepath.Join(p.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		p.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		p.t.Fatal(err)
	}
	return path
}

func answerOf(t *testing.T, n *rig.Node, path string) string {
	t.Helper()
	_, body := exchange(t, n, request(t, http.MethodGet, path, nil))
	return body
}

func awaitLogs(t *testing.T, n *rig.Node, name string, parts ...string) {
	t.Helper()
	rig.Wait(t, "the logs of "+name, time.Minute, func() error {
		r := n.CLI("logs", name)
		for _, part := range parts {
			if !strings.Contains(r.Stdout+r.Stderr, part) {
				return fmt.Errorf("%q is not in\n%s%s", part, r.Stdout, r.Stderr)
			}
		}
		return nil
	})
}

func TestASourceFileRunsAsAModule(t *testing.T) {
	t.Parallel()
	n, p := product.Form(t, 1).Any(), newScriptProject(t)
	p.write("src/word.txt", "first")
	p.write("src/cart.ts", "interface Cart { total: number }\n\nexport function sum(cart: Cart) {\n  return cart.total;\n}\n")
	app := p.write("src/app.ts", `import { sum } from './cart';
import word from './word.txt';
let requests = 0;
export default {
  fetch(request: Request, env: { NAME?: string }) {
    if (request.url.endsWith('/fail')) sum(null);
    return new Response([word, env.NAME, process.env.NODE_ENV, ++requests].join(' '));
  },
};`)

	n.Run("--http", "/", "--env", "NAME=ü", app)
	n.Run("--name", "warm", "--http", "/warm", "--warm", "/warm", app)
	n.Run("--name", "reused", "--http", "/reused", "--http-reuse", app)
	for range 2 {
		for path, want := range map[string]string{"/": "first ü production 1", "/warm": "first  production 2"} {
			if got := answerOf(t, n, path); got != want {
				t.Errorf("%s answers %q, want %q", path, got, want)
			}
		}
	}
	rig.Wait(t, "a guest to be reused", time.Minute, func() error {
		return rig.Want("answer", answerOf(t, n, "/reused"), "first  production 3")
	})

	if resp, body := exchange(t, n, request(t, http.MethodGet, "/fail", nil)); resp.StatusCode < 500 {
		t.Errorf("a handler that throws gives %s: %s", resp.Status, body)
	}
	inSum := "at sum (src/cart.ts:4:"
	if quickjs.Used == quickjs.Older { // it records no place for that expression
		inSum = "at sum (src/cart.ts:3:"
	}
	awaitLogs(t, n, "app", "TypeError", inSum, "at fetch (src/app.ts:6:")

	p.write("src/word.txt", "second")
	n.JSON(new(any), "update", "app", app)
	if got := answerOf(t, n, "/"); got != "second ü production 1" {
		t.Errorf("after an update, the answer is %q", got)
	}
	var pushed struct {
		Hash string `json:"module_hash"`
	}
	if n.JSON(&pushed, "module", "push", app); pushed.Hash != n.Inspect("app").ModuleHash {
		t.Errorf("module push gives another module than update: %s", pushed.Hash)
	}

	if r := n.CLI("run", "--attach", "--name", "no-route", app); !strings.Contains(r.Stdout+r.Stderr, "such as --http /") {
		t.Errorf("a script without a route says:\n%s%s", r.Stdout, r.Stderr)
	}
	for source, want := range map[string]string{
		"export default {\n  fetch( {":              "broken.ts:2:11: ",
		"import 'node:nothing'; export default {}":  "node:nothing",
		"export default {};\nthrow new Error('no')": "src/broken.ts:2:",
	} {
		r := n.CLI("run", "--http", "/broken", p.write("src/broken.ts", source))
		if r.Err() == nil || !strings.Contains(r.Stderr, want) {
			t.Errorf("%q gives %v, want %q:\n%s", source, r.Err(), want, r.Stderr)
		}
	}
}

// The template's warm guests served the rows that a script had cached during the warm-up.
func TestScriptsThatUseDataDoNotBecomeWarm(t *testing.T) {
	t.Parallel()
	n, dir := product.WithJavaScript(t).Form(t, 1).Any(), t.TempDir()
	addToApp(t, dir, map[string]string{
		"wasmatrix.yaml": `{app: notes, components: {
			rows: {module: a.js, http: /rows, warm: [/rows], capability: {sql: [sql:read]}},
			keys: {module: a.js, http: /keys, warm: [/keys], capability: {kv: [kv:read]}},
			cache: {module: a.js, http: /cache, warm: [/cache]}}}`,
		"a.js": `export default { async fetch(r, env) {
			if (r.url.endsWith('/rows')) await env.DB.prepare('SELECT * FROM sqlite_schema').all();
			else if (r.url.endsWith('/keys')) await env.KV.get('absent');
			else {
				await caches.default.put(r, new Response('old', { headers: { 'cache-control': 'max-age=60' } }));
				await caches.default.match(r);
			}
			return new Response('ok');
		} }`,
	})
	said := n.CLI("deploy", "-o", "table", dir).Stderr
	for _, call := range []string{"sql statement", "kv get", "cache match"} {
		if !strings.Contains(said, "are not warm: it uses data ("+call+")") {
			t.Errorf("the deploy doesn't name %q:\n%s", call, said)
		}
	}
}

func TestWarmScriptsRepeatNoRandomNumbers(t *testing.T) {
	t.Parallel()
	n := product.WithJavaScript(t).Form(t, 1).Any()
	app := newScriptProject(t).write("app.js", `let pool; // as libraries for ids keep one
export default {
  fetch: (r) => new Response(r.url.endsWith('/crypto') ? (pool ??= crypto.randomUUID()) : String(Math.random())),
};`)
	for name, isWarm := range map[string]bool{"math": true, "crypto": false} {
		why := n.Run("--name", name, "--http", "/"+name, "--warm", "/"+name, app)[0].NotWarm
		if isWarm && why != "" || !isWarm && !strings.Contains(why, "random values with crypto") {
			t.Errorf("%s is not warm because of %q", name, why)
		}
		seen := map[string]bool{}
		for range 20 {
			seen[answerOf(t, n, "/"+name)] = true
		}
		if len(seen) != 20 {
			t.Errorf("20 answers of %s are %v", name, seen)
		}
	}
}

func TestOneScriptHandlesRequestsJobsAndSchedules(t *testing.T) {
	t.Parallel()
	n, p := product.WithJavaScript(t).Form(t, 1).Any(), newScriptProject(t)
	p.write("migrations/1.sql", "CREATE TABLE seen (what TEXT PRIMARY KEY)")
	p.write("index.js", `const note = (env, what) => env.DB.prepare('INSERT OR IGNORE INTO seen VALUES (?)').bind(what).run();
export default {
  async fetch(request, env, ctx) {
    if (request.url.endsWith('/send')) ctx.waitUntil(env.QUEUE.send({ to: 'ann' }, { queue: 'mail' }));
    return new Response((await env.DB.prepare('SELECT what FROM seen ORDER BY what').raw()).join());
  },
  async queue({ messages: [job] }, env) {
    if (job.attempts === 1) throw new Error('not yet');
    await note(env, 'job for ' + job.body.to);
  },
  scheduled: (run, env) => note(env, run.cron || 'step'),
};`)
	file := p.write("wasmatrix.yaml", `app: shop
migrations: migrations
components:
  seed: {module: index.js, release-step: true, capability: {sql: [sql:read, sql:write]}}
  api: {module: index.js, http: /, capability: {sql: [sql:read], queue: [queue:send]}}
  mailer: {module: index.js, queue: mail, backoff: 1s, capability: {sql: [sql:read, sql:write]}}
  tick: {module: index.js, schedule: "@every 1s", capability: {sql: [sql:read, sql:write]}}
`)
	if r := n.CLI("deploy", file); r.Err() != nil || strings.Count(r.Stderr, "bundling ") != 1 {
		t.Fatalf("deploy: %v\n%s", r.Err(), r.Stderr)
	}
	answerOf(t, n, "/send")
	rig.Wait(t, "all handlers to run", time.Minute, func() error {
		return rig.Want("answer", answerOf(t, n, "/"), "@every 1s,job for ann,step")
	})
	awaitLogs(t, n, "shop", "Error: not yet", "index.js:8:")
	if r := n.CLI("deploy", file); r.Err() != nil || strings.Contains(r.Stdout+r.Stderr, "Release 2") {
		t.Errorf("a deploy without a change: %v\n%s%s", r.Err(), r.Stdout, r.Stderr)
	}
}

func TestScriptsHandleMessagesFromOtherNodes(t *testing.T) {
	t.Parallel()
	c := product.WithJavaScript(t).Form(t, 2)
	deployJobs(t, c.Any(), "queue: unused")
	source := newScriptProject(t).write("index.js", `export default {
  queue({ queue, messages: [{ body }] }) {
    if (body === 'fail') throw new Error('as ordered');
    console.log(queue, 'has', body.id ?? body);
  },
};`)
	c.Any().Run("--name", "listener", "--on-message", "orders.*", "--timeout", "2m", source)
	for _, n := range c.Nodes() {
		tellSender(t, n, "publish orders.new fail", "publish orders.new "+n.Name, `publish orders.paid {"id":"`+n.Name+`"}`)
		awaitLogs(t, n, "listener", "orders.new has "+n.Name, "orders.paid has "+n.Name, "Error: as ordered")
	}
}

func TestDevFollowsTheInputsOfABundle(t *testing.T) {
	t.Parallel()
	for _, given := range []string{"app/index.ts", "app"} {
		t.Run(given, func(t *testing.T) {
			t.Parallel()
			p := newScriptProject(t)
			p.write("app/wasmatrix.yaml", "app: words\ncomponents:\n  web: {module: index.ts, http: /}\n")
			p.write("app/index.ts", `import { word } from '../shared/word';
				export default { fetch: () => new Response(word + ' ' + process.env.NODE_ENV) }`)
			p.write("shared/word.ts", "export const word = 'early'")
			appIn(t, p.dir).devWith(given, func(url string, said *transcript) {
				answers := func(want string) {
					t.Helper()
					rig.Wait(t, "the answer "+want, time.Minute, func() error { return rig.Want("answer", bodyOf(t, url), want) })
				}
				answers("early development")
				p.write("shared/word.ts", "export const word = ;")
				rig.Wait(t, "the mistake to be shown", time.Minute, said.has("shared/word.ts:1:21: Unexpected"))
				p.write("shared/word.ts", "export { word } from 'words'")
				rig.Wait(t, "the package to be missed", time.Minute, said.has("`npm install words`"))
				p.write("node_modules/words/index.js", "exports.word = 'late'")
				p.write("node_modules/words/package.json", "{}")
				answers("late development")
				p.write("node_modules/words/index.js", "exports.word = 'patched'")
				answers("patched development")
			})
		})
	}
}

func bodyOf(t *testing.T, url string) string {
	t.Helper()
	resp, err := http.DefaultClient.Do(request(t, http.MethodGet, url, nil))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}
