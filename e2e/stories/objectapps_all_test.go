//go:build all

package stories

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/browser"
)

const npmInstall = "npm install --no-audit --no-fund --ignore-scripts --legacy-peer-deps "

// checkout returns a path below the directory with the repositories of others.
func checkout(t *testing.T, path string) string {
	t.Helper()
	if os.Getenv("OBJECT_CHECKOUTS") == "" {
		t.Skip("needs $OBJECT_CHECKOUTS; see docs/internals/testing.md")
	}
	return filepath.Join(os.Getenv("OBJECT_CHECKOUTS"), path)
}

//test:large
func TestLargeWorkerdGivesTheRecordedAnswers(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("it installs workerd; run `make large`")
	}
	f, dir := rig.InstallFrameworks(t), t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS("testdata/objects")))
	script := write(t, dir, "serve.cjs", `const child = require('child_process').spawn('wrangler', ['dev', '-c', 'wrangler.json',
		'-c', 'callee/wrangler.json', '--ip', process.env.HOST, '--port', process.env.PORT], { cwd: __dirname, stdio: 'inherit' });
		process.on('SIGTERM', () => child.kill())`)
	address, _ := f.Serve(t, "", script)
	isAsInWorkerd(t, answer(http.Get("http://"+address)))
}

//test:large
func TestLargeObjectTestsOfWorkerd(t *testing.T) {
	dir := checkout(t, "workerd/src/workerd/api/tests")
	p := newProject(t)
	must(t, os.CopyFS(p.dir, os.DirFS("testdata/workerd")))
	known := strings.Fields(regexp.MustCompile(`#.*`).ReplaceAllString(read(t, "testdata/workerd/failures.txt"), ""))
	for n, file := range strings.Fields(`sql-test sql-restrict-names-test sql-resizable-arraybuffer-test sync-kv-test actor-kv-test
		actor-alarms-test actor-alarms-delete-test actor-alarms-name-test delete-all-deletes-alarm-test actor-stub-test
		actor-block-concurrency-depth-test websocket-hibernation`) {
		source, app := read(t, filepath.Join(dir, file+".js")), fmt.Sprint("test", n)
		class := regexp.MustCompile(`export class (\w+)`).FindStringSubmatch(source)[1]
		p.has("test.js", source, "unsafe.js", "export default { evict: (stub) => stub.evict().catch(() => {}) }", "wrangler.json",
			fmt.Sprintf(`{"name": %q, "main": "runner.js", "compatibility_date": "2026-06-01", "wasmatrix": {"count": 1},
			"alias": {"node:assert": "./assert.js", "workerd:unsafe": "./unsafe.js"}, "vars": {"EXPECT_ALARM_DELETED": true},
			"durable_objects": {"bindings": [{"name": "ns", "class_name": %q}, {"name": "NS", "class_name": %[2]q}]}}`, app, class))
		p.types("echo '"+class+".prototype.evict = function () { this.ctx.abort() }' >>test.js", 0, "")
		p.types("wasmatrix deploy --route /"+app, 0, "")
		answers(t, p.node, "/"+app, "200")
		p.types("wasmatrix logs "+app, 0, "finished with [1-9]")
		for _, m := range regexp.MustCompile(`failed: (?:(\w+) throws|.*?test\.js:(\d+))?.*`).FindAllStringSubmatch(
			p.types("wasmatrix logs "+app+" | grep -v Uncaught", 0, "(?s).*"), -1) {
			if name := file + ":" + m[1] + m[2]; !slices.Contains(known, name) {
				t.Error(name, m[0])
			}
		}
	}
}

//test:large
func TestLargeObjectTestsOfDrizzle(t *testing.T) {
	dir := checkout(t, "drizzle-orm/integration-tests/tests/sqlite/durable-objects")
	p := newProject(t)
	must(t, os.CopyFS(p.dir, os.DirFS(dir)))
	p.has("package.json", "{}", "utils.ts", "export function Expect() {}",
		"tsconfig.json", `{"compilerOptions": {"paths": {"~/utils": ["./utils.ts"]}}}`)
	// These two fail anywhere: they call the function that they should pass to expect.
	p.types(`sed -i -E '/await stub.(update|insert)Undefined/d' index.ts`, 0, "")
	p.types(npmInstall+"drizzle-orm@0.45 chai@5 && wasmatrix deploy", 0, "")
	if got := answer(http.Get(ingress(p.node))); strings.TrimSpace(got) != "200" { // the body has the first failure
		t.Error(got, run(t, p.node, "logs", "sqlite-durable-objects"))
	}
}

//test:large
func TestLargeObjectTestsOfYPartyserver(t *testing.T) {
	dir := checkout(t, "partykit/packages/y-partyserver/src")
	t.Parallel()
	_, others := objectHostOf(t, func(p project) {
		must(t, os.CopyFS(p.dir, os.DirFS(dir)))
		dir = p.dir
		p.has("package.json", "{}")
		p.types("rm */tsconfig.json", 0, "")
		p.types(npmInstall+"partyserver@0.5.8 lib0@0.2 lodash.debounce@4 nanoid@5 y-protocols@1 yjs@13 ws@8 vitest@3 && "+
			"wasmatrix deploy tests/integration-wrangler.jsonc", 0, "")
	})
	p := project{t, others[0], dir}
	t.Log(p.types(`sed -i 's/localhost:${PORT}/`+p.node.IP+`:8080/' tests/integration.test.ts && `+
		`sed -i 's/"127.0.0.1:"/"127."/' provider/index.ts && NO_COLOR=1 npx vitest run --testTimeout 60000 tests/integration.test.ts`,
		0, `Tests +\d+ passed`))
}

// objectHostOf deploys an app on three nodes, and returns them like objectHost.
func objectHostOf(t *testing.T, deploy func(project)) (host *rig.Node, others []*rig.Node) {
	t.Helper()
	c := product.Form(t, 3)
	deploy(project{t, c.Any(), t.TempDir()})
	return objectHost(t, c.Nodes())
}

//test:large
func TestLargeChatDemoOutlastsItsHost(t *testing.T) {
	dir := checkout(t, "workers-chat-demo")
	host, others := objectHostOf(t, func(p project) { p.types("wasmatrix deploy "+dir, 0, "") })
	enter := func(page *browser.Page, field, text string) {
		page.Wait(fmt.Sprintf(`(e => (e.value = %q, e.form.requestSubmit(), true))(document.querySelector(%q))`, text, field))
	}
	join := func(n *rig.Node) *browser.Page {
		page := browser.Start(t).Open(ingress(n)+"/#room", 800, 600)
		enter(page, "#name-input", n.Name)
		page.Shows("Welcome to #room")
		return page
	}
	one, other := join(others[0]), join(others[1])
	enter(one, "#chat-input", "before the loss")
	other.Shows("before the loss")
	other.Wait("(window.old = currentWebSocket) != null")
	host.Kill()
	other.Wait("currentWebSocket != null && currentWebSocket != old")
	enter(other, "#chat-input", "after the loss")
	one.Shows("after the loss")
	join(others[0]).Shows("before the loss", "after the loss")
}

//test:large
func TestLargeTldrawOutlastsItsHost(t *testing.T) {
	dir := checkout(t, "tldraw-sync-cloudflare")
	host, others := objectHostOf(t, func(p project) {
		// The page fails if these packages have different versions.
		const same = "--no-save tldraw@5.4.2 @tldraw/sync@5.4.2 @tldraw/sync-core@5.4.2 @tldraw/tlschema@5.4.2"
		p.types("cd "+dir+" && { test -e dist || { "+npmInstall+same+" && npx vite build; }; } && wasmatrix deploy --route /", 0, "")
	})
	join := func(n *rig.Node) *browser.Page {
		page := browser.Start(t).Open(ingress(n)+"/room", 1200, 800)
		page.Wait(`document.querySelector('[data-testid="tools.rectangle"]') != null`)
		return page
	}
	draw := func(page *browser.Page, x float64) {
		page.Wait(`(document.querySelector('[data-testid="tools.rectangle"]').click(), true)`)
		page.Do(chromedp.MouseClickXY(x, 400))
	}
	const shapes = `document.querySelectorAll('.tl-shape[data-shape-type="geo"]').length == `
	one, other := join(others[0]), join(others[1])
	draw(one, 300)
	other.Wait(shapes + "1")
	host.Kill()
	draw(other, 700)
	one.Wait(shapes + "2")
	join(others[0]).Wait(shapes + "2")
}
