//go:build all

package e2e

import (
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// workersApp returns a directory with the app of testdata/workersapp, and further files.
func workersApp(t *testing.T, more map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(filepath.Join("testdata", "workersapp"))); err != nil {
		t.Fatal(err)
	}
	addToApp(t, dir, more)
	return dir
}

func addToApp(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestWorkersAppRunsUnchanged(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("long ", 10_000)
	c := product.WithJavaScript(t).Form(t, 3)
	waitVoters(t, c, 3) // a push copies a module to the voters of that moment
	dir := workersApp(t, map[string]string{"public/long.txt": long, "live.env": "TOKEN=hush\n"})
	nodes := c.Nodes()
	deploy := func(flags ...string) rig.Result {
		return nodes[0].CLI(append(append([]string{"deploy"}, flags...), dir)...)
	}
	ask := func(n *rig.Node, path string, header http.Header) (*http.Response, string) {
		r := request(t, http.MethodGet, path, nil)
		if r.Host = "notes.example.com"; header != nil {
			r.Header = header
		}
		return exchange(t, n, r)
	}

	if err := deploy().Err(); err == nil || !regexp.MustCompile(`(?s)jsonc:20:.*Workers AI.*--without AI`).MatchString(err.Error()) {
		t.Errorf("deploy with a binding that we lack: %v", err)
	}
	if err := deploy("--without", "AI").Err(); err == nil || !strings.Contains(err.Error(), "secret set notes.TOKEN") {
		t.Errorf("deploy without a required secret: %v", err)
	}
	secrets := filepath.Join(dir, "live.env")
	plan := deploy("--without", "AI", "--env-file", secrets, "--plan")
	for _, want := range []string{"http:request", "kv:bucket:notes.SEEN", "sql:database:notes.VISITS", "0001_visits.sql"} {
		if shown := plan.Stdout + plan.Stderr; plan.Err() != nil || !strings.Contains(shown, want) || strings.Contains(shown, "hush") {
			t.Errorf("the plan must show %s, and no secret: %v\n%s", want, plan.Err(), shown)
		}
	}
	err := nodes[0].CLI("secret", "set", "notes.EXTRA", "more").Err()
	if err := errors.Join(err, deploy("--without", "AI", "--env-file", secrets).Err()); err != nil {
		t.Fatal(err)
	}
	if r := deploy("--without", "AI"); r.Err() != nil || !strings.Contains(r.Stdout, `"changed": false`) {
		t.Errorf("a second deploy: %v\n%s", r.Err(), r.Stdout)
	}

	const env = `["hello",{"notes":3},"hush","more",null,36]`
	for i, step := range []struct{ path, want string }{
		{"/", "home"}, {"/guide/", "guide"}, {"/draft.txt", "no route"}, {"/api/env", env}, {"/api/self", env},
		{"/api/page", "GUIDE"}, {"/api/passed", long},
	} {
		if _, got := ask(nodes[i%len(nodes)], step.path, nil); got != step.want {
			t.Errorf("%s: got %.80q, want %.80q", step.path, got, step.want)
		}
	}
	if _, got := ask(nodes[0], "/notes/7", http.Header{"Sec-Fetch-Mode": {"navigate"}}); got != "home" {
		t.Errorf("a browser that opens an unknown page got %q", got)
	}
	for _, path := range []string{"/long.txt", "/api/passed"} {
		whole, body := ask(nodes[1], path, http.Header{"Accept-Encoding": {"gzip"}})
		known, _ := ask(nodes[2], path, http.Header{"Accept-Encoding": {"gzip"}, "If-None-Match": whole.Header["Etag"]})
		_, part := ask(nodes[0], path, http.Header{"Range": {"bytes=1-3"}})
		if len(body) > len(long)/10 || known.StatusCode != http.StatusNotModified || part != "ong" {
			t.Errorf("%s: %d bytes compressed, status %d for its ETag, and the range %.20q", path, len(body), known.StatusCode, part)
		}
	}

	add := request(t, http.MethodPost, "/api/add", strings.NewReader("second"))
	add.Host = "notes.example.com"
	if _, got := exchange(t, nodes[1], add); got != "added" {
		t.Fatalf("add a note: %s", got)
	}
	if err := nodes[0].CLI("trigger", "notes.cron-1").Err(); err != nil {
		t.Fatal(err)
	}
	hasData := func() error {
		_, got := ask(nodes[2], "/api/data", nil)
		return rig.Want("data", got, `["first,second",1,"second","second","0 4 1 1 1"]`)
	}
	rig.Wait(t, "the job and the cron trigger to run", time.Minute, hasData)
	rig.WaitReady(t, c.Nodes()...)
	nodes[0].Kill()
	rig.Wait(t, "the other nodes to have the data", time.Minute, hasData)
}

func TestDevRunsAndReloadsAWorkersApp(t *testing.T) {
	t.Parallel()
	dir, output := workersApp(t, map[string]string{".dev.vars": "TOKEN=local\nGREETING=hi\n"}), &transcript{}
	dev := exec.CommandContext(t.Context(), product.Node, "dev", "--without", "AI")
	dev.Dir, dev.Stdout, dev.Stderr = dir, output, output
	dev.Env = append(os.Environ(), "DISPLAY=", "WAYLAND_DISPLAY=",
		"WASMATRIX_DATA_DIR="+filepath.Join(t.TempDir(), "data"), "XDG_CACHE_HOME="+t.TempDir())
	if err := dev.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := errors.Join(dev.Process.Signal(syscall.SIGINT), dev.Wait()); err != nil || t.Failed() {
			t.Errorf("wasmatrix dev: %v\n%s", err, output)
		}
	}()
	serves := func(path, want string) func() error {
		return func() error {
			site := regexp.MustCompile(`(?s)is running.*?(http://[^\s/]+)/`).FindStringSubmatch(output.String())
			if site == nil {
				return errors.New("the output names no URL")
			}
			resp, err := http.DefaultClient.Do(request(t, http.MethodGet, site[1]+path, nil))
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			got, err := io.ReadAll(resp.Body)
			return errors.Join(err, rig.Want(path, string(got), want))
		}
	}
	rig.Wait(t, "the app to answer", 2*time.Minute, serves("/api/env", `["hi",{"notes":3},"local",null,null,36]`))
	addToApp(t, dir, map[string]string{".dev.vars": "TOKEN=other\n"})
	rig.Wait(t, "the variables to change", time.Minute, serves("/api/env", `["hello",{"notes":3},"other",null,null,36]`))
	addToApp(t, dir, map[string]string{"public/index.html": "changed"})
	rig.Wait(t, "the changed asset to be served", time.Minute, serves("/", "changed"))
}

func TestBuildToolsCanRedirectToASiteWithoutAScript(t *testing.T) {
	t.Parallel()
	node, dir := product.Form(t, 1).Nodes()[0], workersApp(t, map[string]string{
		".wrangler/deploy/config.json": `{"configPath": "../../dist/site/wrangler.json"}`,
		"dist/site/wrangler.json":      `{"name": "site", "assets": {"directory": "../web", "html_handling": "drop-trailing-slash"}}`,
		"dist/web/docs/index.html":     "built",
	})
	if err := node.CLI("deploy", "--route", "/docs", dir).Err(); err != nil {
		t.Fatal(err)
	}
	if resp, got := exchange(t, node, request(t, http.MethodGet, "/docs", nil)); resp.StatusCode != http.StatusOK || got != "built" {
		t.Errorf("got status %d and %q", resp.StatusCode, got)
	}
}
