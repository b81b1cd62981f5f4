//go:build all

package e2e

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/image/webp"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

const (
	npmInstall = "npm install --ignore-scripts --no-audit --no-fund"
	// buildSQLite3 compiles that add-on for Node.js, with the headers that are installed beside it.
	buildSQLite3 = `{ ! test -d node_modules/sqlite3 || (top=$(node -p 'path.resolve(process.execPath, "../..")') && ` +
		`cd node_modules/sqlite3 && CFLAGS=-O0 CXXFLAGS="-O0 -I$top/include" npx node-gyp rebuild --nodedir="$top"); }`
	// npmPin fixes the versions of all packages, also of those that a generator names as a range.
	npmPin = "npm_config_before=2026-12-31"

	asJSON = "Content-Type: application/json"
	asForm = "Content-Type: application/x-www-form-urlencoded"
)

// pageCall is a request to a Node.js project, with the status that Node.js gives.
type pageCall struct {
	status             int
	line, header, body string
}

func TestGeneratedExpressProjectAnswersAsInNode(t *testing.T) {
	t.Parallel()
	app := nodeProject(t, "express", "npx express-generator@4.16.1 --view pug app && cd app && "+npmInstall)
	app.compareWithNode("npm start", []pageCall{
		{200, "GET /users", "Cookie: a=%", ""},
		{200, "OPTIONS /users", "", ""},
		{200, "GET /stylesheets/style.css", "", ""},
		{206, "GET /stylesheets/style.css", "Range: bytes=2-9", ""},
		{301, "GET /stylesheets", "", ""},
		{404, "POST /users", asForm, "a=1"},
		{400, "POST /", asJSON + "\nContent-Encoding: gzip", "this is not gzip"},
		{413, "POST /", asJSON, strings.Repeat(" ", 110_000)},
		{415, "POST /", asJSON + "; charset=none", "{}"},
	})
}

//test:large
func TestLargeGeneratedProjectsAnswerAsInNode(t *testing.T) {
	needNode22(t)
	const inGame = "Cookie: sverdle=1-%20%20%20%20%20-\nOrigin: https://shop.test\n"
	for name, p := range map[string]struct {
		generate, start string
		calls           []pageCall
	}{
		"fastify": {"npx fastify-cli@8.0.2 generate app --esm && cd app && " + npmInstall, "npm start", []pageCall{
			{200, "GET /example?a=1", "", ""},
			{400, "GET /%c3", "", ""},
			{404, "POST /", asJSON, "{}"},
			{400, "POST /", asJSON, "{"},
		}},
		"nest": {
			"npx @nestjs/cli@11.0.24 new app --skip-git --skip-install -p npm && cd app && " + npmInstall + " && npm run build",
			"npm run start:prod",
			[]pageCall{
				{404, "POST /", asJSON, "{}"},
				{400, "POST /", asJSON, "{"},
				{413, "POST /", asJSON, strings.Repeat(" ", 110_000)},
			},
		},
		"sveltekit": {
			"npx sv@0.17.1 create --template demo --no-types --add sveltekit-adapter=adapter:node --no-install app && cd app && " +
				npmInstall + " && npm run build",
			"node build",
			[]pageCall{
				{200, "GET /robots.txt", "", ""},
				{206, "GET /robots.txt", "Range: bytes=2-9", ""},
				{200, "GET /about", "Accept-Encoding: br", ""},
				{308, "GET /about/", "", ""},
				{200, "GET /sverdle", inGame, ""},
				{200, "GET /sverdle/__data.json", inGame, ""},
				{200, "POST /sverdle?/update", inGame + asForm + "\nAccept: text/html", "key=a"},
				{400, "POST /sverdle?/enter", inGame + asForm + "\nAccept: text/html", "guess=q"},
				{403, "POST /sverdle?/update", asForm, "key=a"},
				{500, "POST /sverdle?/update", inGame + "Content-Type: multipart/form-data", "none"},
			},
		},
		"knex": {"", "npm start", []pageCall{
			{200, "GET /migrations", "", ""},
			{201, "POST /notes", asJSON, `["café", "tea"]`},
			{409, "POST /notes", asJSON, `["rolled back", "first"]`},
			{409, "POST /notes", asJSON, `[null]`},
			{400, "POST /notes", asJSON, "{"},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			nodeProject(t, name, p.generate).compareWithNode(p.start, p.calls)
		})
	}
}

// Next.js used to serve the pages of the first build after the second deploy.
//
//test:large
func TestLargeFrameworksAnswerAsInNodeAfterEachDeploy(t *testing.T) {
	needNode22(t)
	for name, start := range map[string]string{
		"next":         "sh -c 'cd .next/standalone && cp -r ../../public . && cp -r ../static .next && node server.js'",
		"nuxt":         "node .output/server/index.mjs",
		"astro":        "node dist/server/entry.mjs",
		"react-router": "PORT=3000 npm start", // or it would first listen to find a free port
	} {
		t.Run(name, func(t *testing.T) {
			app := nodeProject(t, name, "")
			app.env = append(app.env, "NEXT_TELEMETRY_DISABLED=1", "NUXT_TELEMETRY_DISABLED=1", "ASTRO_TELEMETRY_DISABLED=1")
			url, page := app.initAndDeploy(""), pageCall{200, "GET /", "", ""}
			if got, _ := page.send(t, url); !strings.Contains(got, "first edition") {
				t.Fatal(got)
			}
			app.run("grep -rls 'first edition' app src | xargs sed -i s/first/second/; wasmatrix deploy --build")
			got, _ := page.send(t, url)
			if !strings.Contains(got, "second edition") {
				t.Fatal(got)
			}
			calls := []pageCall{page, {200, "POST /api", asJSON, `"café"`}, {200, "GET /robots.txt", "", ""}}
			if script := regexp.MustCompile(`"(/[^"]+\.js)"`).FindStringSubmatch(got); script != nil {
				calls = append(calls, pageCall{200, "GET " + script[1], "", ""})
			}
			app.compare(url, start, calls)
		})
	}
}

//test:large
func TestLargeStacksAnswerAsInNodeAfterEachDeploy(t *testing.T) {
	needNode22(t)
	const migrate = `node -e "require('better-sqlite3')('dev.db')
		.exec(fs.readFileSync('prisma/migrations/1_users/migration.sql', 'utf8'))"`
	for name, p := range map[string]struct{ dir, prepare, start string }{
		"sequelize": {start: "npm start"},
		"prisma":    {prepare: "echo DATABASE_URL=file:./dev.db > .env", start: "sh -c 'eval \"$MIGRATE\" && npx tsx src/server.ts'"},
		"workspace": {dir: "apps/api", start: "npm start"},
	} {
		t.Run(name, func(t *testing.T) {
			app := nodeProject(t, name, "")
			// Prisma's command would download the program that migrates.
			app.env = append(app.env, "PRISMA_SCHEMA_ENGINE_BINARY=/usr/bin/false", "MIGRATE="+migrate)
			app.dir = filepath.Join(app.dir, p.dir)
			app.run(p.prepare)
			url, page := app.initAndDeploy(""), pageCall{200, "GET /", "", ""}
			if got, _ := page.send(t, url); !strings.Contains(got, "first edition") {
				t.Fatal(got)
			}
			app.run("grep -rls 'first edition' server.js src | xargs sed -i 's/first edition/second edition/'; wasmatrix deploy")
			app.compare(url, p.start, []pageCall{page, {200, "POST /api", asJSON, `["ada", "é", "ada"]`}, {404, "GET /missing", "", ""}})
		})
	}
}

//test:large
func TestLargeFrameworksOptimizeImages(t *testing.T) {
	needNode22(t)
	for name, path := range map[string]string{
		"next": "/_next/image?url=%2Fwide.png&w=640&q=75", "astro": "/_image?href=%2Fwide.png&w=640&h=320&f=webp",
	} {
		t.Run(name, func(t *testing.T) {
			app := nodeProject(t, name, "")
			app.env = append(app.env, "NEXT_TELEMETRY_DISABLED=1", "ASTRO_TELEMETRY_DISABLED=1")
			app.run(`node -e "require('sharp')({create: {width: 2000, height: 1000, channels: 3, background: 'red'}})
				.toFile('public/wide.png')"`)
			request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, app.initAndDeploy("")+path, nil)
			if err != nil {
				t.Fatal(err)
			}
			request.Header.Set("Accept", "image/webp")
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			if got, err := webp.DecodeConfig(response.Body); err != nil || got.Width != 640 || got.Height != 320 {
				t.Errorf("%s: got %+v, %v", response.Status, got, err)
			}
		})
	}
}

func needNode22(t *testing.T) {
	t.Helper()
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("downloads many packages, and needs Node.js 22; run `make large`")
	}
}

// compareWithNode sends the same calls to the deployed app, and to the app in Node.js.
func (a *newApp) compareWithNode(start string, calls []pageCall) {
	a.t.Helper()
	a.compare(a.initAndDeploy(""), start, append(calls, pageCall{200, "GET /", "", ""}, pageCall{404, "GET /missing", "", ""}))
}

func (a *newApp) compare(ours, start string, calls []pageCall) {
	a.t.Helper()
	nodes := a.startInNode(start)
	for _, v := range calls {
		got, want := v.answers(a.t, ours), v.answers(a.t, nodes)
		if !strings.Contains(want, "Content-Length") { // a node knows the length of a short stream
			got = regexp.MustCompile(`Content-Length: \d+\r\n`).ReplaceAllString(got, "")
		}
		if got != want || !strings.HasPrefix(want, fmt.Sprintln(v.status)) {
			a.t.Errorf("%s, with status %d:\ngot %s\n\nNode.js gives %s", v.line, v.status, got, want)
		}
	}
}

// Sentry used to report an error under the name of the previous visitor.
//
//test:large
func TestLargeSentryAndUndiciWorkAsInNode(t *testing.T) {
	needNode22(t)
	app, reports := nodeProject(t, "sentry", ""), &transcript{}
	peer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the test misses what is lost
		for line := range strings.Lines(string(body)) {
			var event struct {
				User      struct{ Username string }
				Exception struct{ Values []struct{ Value string } }
			}
			if json.Unmarshal([]byte(line), &event) == nil && len(event.Exception.Values) > 0 {
				fmt.Fprintf(reports, "%s:%s ", event.Exception.Values[0].Value, event.User.Username)
			}
		}
		_, _ = w.Write(body)
	}))
	t.Cleanup(peer.Close)
	address := peer.Listener.Addr().String()
	app.env = append(app.env, "PEER="+address)
	ours := app.initAndDeploy(fmt.Sprintf(`http: [http:request, "http:domain:%s"]
      tcp: "tcp:connect:%[1]s"
    env: {PEER: %[1]q}`, address))
	for where, url := range map[string]string{"wasmatrix": ours, "Node.js": app.startInNode("npm start")} {
		before := len(reports.String())
		var both sync.WaitGroup
		for _, user := range []string{"ada", "bob"} {
			both.Go(func() { pageCall{line: "GET /fail/" + user + "?meet&user=" + user}.send(t, url) })
		}
		both.Wait()
		pageCall{line: "GET /fail/nobody"}.send(t, url)
		rig.Wait(t, "the reports from "+where, time.Minute, func() error {
			got := slices.Sorted(strings.FieldsSeq(reports.String()[before:]))
			return rig.Want("errors and users", strings.Join(got, " "), "ada:ada bob:bob nobody:")
		})
		text := strings.Repeat("é", 200_000)
		if got, _ := (pageCall{line: "POST /undici", body: text}).send(t, url); !strings.HasSuffix(got, "\n"+text) {
			t.Errorf("undici in %s: %.500s", where, got)
		}
	}
}

// nodeProject returns a copy of the directory app that a command generates. Without a command, it
// installs a project of testdata/projects. The results stay in bin/.projects.
func nodeProject(t *testing.T, name, generate string) *newApp {
	t.Helper()
	root, err := rig.Root()
	if err != nil {
		t.Fatal(err)
	}
	app, own := appIn(t, t.TempDir()), `"$SOURCES"/`+name
	app.env = append(app.env, npmPin, "npm_config_yes=true", "npm_config_update_notifier=false",
		"SOURCES="+filepath.Join(root, "e2e", "testdata", "projects"))
	inputs := generate
	if generate == "" {
		manifests := "find . -name package.json | sort"
		inputs = app.run("cd " + own + " && " + manifests + " | xargs cat")
		generate = "mkdir app && cd app && (cd " + own + " && " + manifests + " | tar -cf - -T -) | tar -xf - && " + npmInstall +
			" && " + buildSQLite3
	}
	app.env = append(app.env, fmt.Sprintf("KEPT=%s/bin/.projects/%s-%.4x", root, name, sha256.Sum256([]byte(npmPin+inputs))))
	app.run(`test -e "$KEPT/done" || { rm -rf "$KEPT" && mkdir -p "$KEPT" && cd "$KEPT" && (` + generate + `) && touch done; }`)
	app.run(`cp -a "$KEPT/app" . && if test -d ` + own + "; then cp -R " + own + "/. app; fi")
	app.dir = filepath.Join(app.dir, "app")
	return app
}

// initAndDeploy returns the app's URL in a new cluster. Unless grants is empty, it replaces the
// grant http, which ends the app file.
func (a *newApp) initAndDeploy(grants string) string {
	a.t.Helper()
	const usual = "http: [http:request]"
	n := product.WithJavaScript(a.t).Form(a.t, 1).Any()
	a.env = append(a.env, "WASMATRIX_ADDR="+n.Addr(), "WASMATRIX_TIMEOUT=5m")
	deploy := regexp.MustCompile(`(?m)^ +wasmatrix deploy.*`).FindString(a.run("wasmatrix init"))
	edited := strings.Replace(a.run("cat wasmatrix.yaml"), usual, cmp.Or(grants, usual), 1)
	if err := os.WriteFile(filepath.Join(a.dir, "wasmatrix.yaml"), []byte(edited), 0o600); err != nil {
		a.t.Fatal(err)
	}
	if strings.Contains(deploy, ".env.production.local") {
		a.run("cp .env .env.production.local")
	}
	a.run(cmp.Or(deploy, "wasmatrix deploy")) // init names only a command with flags
	return "http://" + n.IP + ":8080"
}

// startInNode runs a server until the test ends, and returns its URL.
func (a *newApp) startInNode(start string) string {
	a.t.Helper()
	ctx, stop := context.WithCancel(a.t.Context())
	cmd, said := a.command(ctx, `NODE_ENV=production NODE_OPTIONS="-r \"$SOURCES/loopback.cjs\"" `+start), &transcript{}
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = said, said, &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	if err := cmd.Start(); err != nil {
		a.t.Fatal(err)
	}
	a.t.Cleanup(func() {
		stop()
		_ = cmd.Wait() // it was killed
	})
	var served []string
	rig.Wait(a.t, start, 2*time.Minute, func() error {
		if served = regexp.MustCompile(`serving (http://[^/]+)/`).FindStringSubmatch(said.String()); served == nil {
			return fmt.Errorf("no server listens: %s", said)
		}
		return nil
	})
	return served[1]
}

// answers describes the response. It repeats a GET as HEAD, and with each validator that it got.
func (v pageCall) answers(t *testing.T, url string) string {
	t.Helper()
	all, header := v.send(t, url)
	path, isGet := strings.CutPrefix(v.line, "GET ")
	if !isGet {
		return all
	}
	further := []pageCall{{line: "HEAD " + path, header: v.header}}
	for _, names := range [][2]string{{"Etag", "If-None-Match"}, {"Last-Modified", "If-Modified-Since"}} {
		if value := header.Get(names[0]); value != "" {
			further = append(further, pageCall{line: v.line, header: v.header + "\n" + names[1] + ": " + value})
		}
	}
	parts := []string{all}
	for _, next := range further {
		answer, _ := next.send(t, url)
		parts = append(parts, answer)
	}
	return strings.Join(parts, "\n\n")
}

// send describes a response, without what depends on the connection or on the times of files.
func (v pageCall) send(t *testing.T, url string) (string, http.Header) {
	t.Helper()
	method, path, _ := strings.Cut(v.line, " ")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, url+path, strings.NewReader(v.body))
	if err != nil {
		t.Error(err)
		return "", nil
	}
	r.Host = "shop.test"
	for line := range strings.SplitSeq("Accept-Encoding: identity\n"+v.header, "\n") {
		if name, value, ok := strings.Cut(line, ": "); ok {
			r.Header.Set(name, value)
		}
	}
	resp, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		t.Error(err)
		return "", nil
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Error(err)
	}
	if len(body) == 0 && resp.ContentLength == 0 { // Node.js may send an empty body in chunks
		resp.Header.Del("Content-Length")
	}
	isFile := resp.Header.Get("Last-Modified") != ""
	var header strings.Builder
	_ = resp.Header.WriteSubset(&header, map[string]bool{ // a Builder has no errors
		"Connection": true, "Keep-Alive": true, "Date": true, "X-Request-Id": true, "Last-Modified": true, "Etag": isFile,
	})
	return fmt.Sprintf("%d\n%s\n%s", resp.StatusCode, &header, body), resp.Header
}
