package stories

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestGoServerOfInitRunsOnThreeHosts(t *testing.T) {
	t.Parallel()
	app := initNotes(t, "go")
	nodes := product.Precompiled(t, "deploy", app).Form(t, 3).Nodes()
	run(t, nodes[2], "deploy", app)
	serves(t, nodes[0], "/api/notes", "200 []")
	addNoteAsInREADME(t, ingress(nodes[0]))
	serves(t, nodes[1], "/api/notes", "buy milk")
	serves(t, nodes[2], "/", "<form")
}

func TestDevRunsTypeScriptWithoutAToolchain(t *testing.T) {
	t.Parallel()
	dev := exec.CommandContext(t.Context(), product.Client, "dev", "--no-open", initNotes(t, "js"))
	dev.Env = []string{"HOME=" + t.TempDir(), "WASMATRIX_DATA_DIR=" + filepath.Join(t.TempDir(), "data")}
	notes, err := dev.StderrPipe()
	must(t, err)
	must(t, dev.Start())
	defer func() {
		must(t, dev.Process.Signal(os.Interrupt))
		_, err := io.Copy(t.Output(), notes)
		must(t, err)
		must(t, dev.Wait())
	}()
	for lines := bufio.NewScanner(io.TeeReader(notes, t.Output())); lines.Scan() && !strings.HasPrefix(lines.Text(), "error:"); {
		if url := regexp.MustCompile(`serving (http://[^/]+)`).FindStringSubmatch(lines.Text()); url != nil {
			addNoteAsInREADME(t, url[1])
			return
		}
	}
	t.Error("dev has printed no URL")
}

func TestWorkersAppRunsFromItsOwnFile(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	run(t, n, "deploy", "--route", "/", "testdata/worker")
	serves(t, n, "/", "200 seen at home")
}

func TestSpinAppRunsFromItsOwnFile(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	run(t, n, "deploy", write(t, t.TempDir(), "spin.toml", fmt.Sprintf(`spin_manifest_version = 2
application = { name = "greeter" }

[[trigger.http]]
route = "/hello"
component = "hello"
executor = { type = "wagi" }

[component.hello]
source = %q
environment = { WHO = "Spin" }
`, greeter)))
	serves(t, n, "/hello", "200 no greeting for Spin")
	serves(t, n, "/hello/more", "404 ")
}

func TestModuleServesAndRunsOnAScheduleWithFilesAndSecrets(t *testing.T) {
	t.Parallel()
	n, files := product.Form(t, 1).Any(), t.TempDir()
	write(t, files, "greeting", "hello")
	run(t, n, "secret", "set", "guest", "stranger")
	run(t, n, "run", "--name", "web", "--http", "/", "--files", files+":/etc", "--secret", "WHO=guest", greeter)
	serves(t, n, "/", "200 hello stranger")
	run(t, n, "run", "--name", "tick", "--schedule", "@every 1s", "--env", "WHO=the clock", greeter)
	prints(t, n, "no greeting for the clock", "logs", "tick")
}

func TestWarmGuestsBeginWhereTheFirstOneEnded(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	script := write(t, t.TempDir(), "count.js", "let n = 0; export default { fetch: () => new Response(`request ${++n}.`) }")
	run(t, n, "run", "--name", "fresh", "--http", "/fresh", script)
	run(t, n, "run", "--name", "warm", "--http", "/warm", "--warm", "/warm", script)
	for range 3 {
		serves(t, n, "/fresh", "200 request 1.")
		serves(t, n, "/warm", "200 request 2.")
	}
}

func TestReleaseMigratesFirstAndIsUndoneIfItFails(t *testing.T) {
	t.Parallel()
	n, app := deployBoard(t, 1).Any(), t.TempDir()
	must(t, os.CopyFS(app, os.DirFS(board)))
	write(t, app, "migrations/2.sql", "INSERT INTO posts VALUES ('migrated');")
	run(t, n, "deploy", "--yes", "--set", "VERSION=2", app) // the copy is outside of the repository
	serves(t, n, "/api/version", "200 2")
	serves(t, n, "/api/posts", `["migrated"]`)

	write(t, app, "public/index.html", "the new page")
	write(t, app, "index.js", "throw new Error('broken'); export default { fetch() {}, queue() {} }")
	if r := n.CLI("deploy", app); r.Code == 0 || !strings.Contains(r.Stderr, "broken") {
		t.Errorf("a script that throws: %+v", r)
	}
	serves(t, n, "/api/version", "200 2")
	serves(t, n, "/", "The board")

	run(t, n, "app", "rollback", "board", "1")
	serves(t, n, "/api/version", "200 1")
}

// initNotes creates an app from a template, and returns its directory.
func initNotes(t *testing.T, template string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "notes")
	said, err := exec.CommandContext(t.Context(), product.Client, "init", "--template", template, dir).CombinedOutput()
	if err != nil {
		t.Fatalf("init: %v\n%s", err, said)
	}
	return dir
}

// The README's request had no Content-Type, and the template for JavaScript refused it.
func addNoteAsInREADME(t *testing.T, url string) {
	t.Helper()
	readme, err := os.ReadFile("../../README.md")
	must(t, err)
	curl := regexp.MustCompile(`curl -H 'Content-Type: (.*)' -d '(.*)' http://[^/]+(\S+)\n(.*)`).FindStringSubmatch(string(readme))
	if curl == nil {
		t.Fatal("the README sends no note")
	}
	contentType, body, path, want := curl[1], curl[2], curl[3], curl[4]
	must(t, contains(answer(http.Post(url+path, contentType, strings.NewReader(body))), "201 "+want))
}
