//go:build all

package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/builder/scaffold"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/browser"
)

// buildPatience is how long a first build may take on a busy machine.
const buildPatience = 20 * time.Minute

func TestStaticTemplateWorks(t *testing.T) {
	t.Parallel()
	app := initApp(t, "static")
	check := func(url string) { app.run(app.Test + " " + url) }
	app.dev(check)
	check(app.deploy())
}

func TestGoTemplateWorks(t *testing.T) {
	t.Parallel()
	app := initApp(t, "go")
	app.run("go mod tidy -diff && go vet ./... && " + app.Test)
	app.dev(func(url string) { checkNotes(t, url) })
	checkNotes(t, app.deploy())
}

func TestJavaScriptTemplateNeedsOnlyOurBinary(t *testing.T) {
	t.Parallel()
	app := initApp(t, "js")
	app.dev(func(url string) { app.run(app.Test + " " + url) })
	app.env = append(app.env, "PATH="+filepath.Dir(product.Client))
	checkNotes(t, app.deploy())
}

func TestExamplesDeployWithoutWarnings(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("../examples/*/wasmatrix.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("got the examples %q: %v", files, err)
	}
	for _, file := range files {
		name := filepath.Base(filepath.Dir(file))
		app := appIn(t, t.TempDir())
		root, err := filepath.Abs("..")
		if err != nil {
			t.Fatal(err)
		}
		// The builds write into the example's directory, and need the SDK of the repository.
		app.run(fmt.Sprintf(`cp -R '%s'/go.* '%[1]s/sdk' . && mkdir examples && cp -R '%[1]s/examples/%s' examples`, root, name))
		app.env = append(app.env, "WASMATRIX_ADDR="+product.Form(t, 1).Any().Addr())
		app.deploysQuietly("wasmatrix deploy examples/"+name, name)
	}
}

//test:large
func TestLargeRustTemplateWorks(t *testing.T) {
	app := initLargeApp(t, "rust")
	if shared := os.Getenv("CARGO_TARGET_DIR"); shared != "" {
		app.run(`mkdir -p "$CARGO_TARGET_DIR" && ln -s "$CARGO_TARGET_DIR" target`)
	}
	app.run("cargo fmt --check && cargo clippy --locked --all-targets -- -D warnings && " + app.Test)
	app.run("cargo clippy --release --target wasm32-wasip2 -- -D warnings")
	app.dev(func(url string) { checkNotes(t, url) })
	app.deployAfterEdit("src/lib.rs")
}

//test:large
func TestLargeAxumTemplateWorks(t *testing.T) {
	app := initLargeApp(t, "axum")
	if shared := os.Getenv("CARGO_TARGET_DIR"); shared != "" {
		app.run(`mkdir -p "$CARGO_TARGET_DIR" && ln -s "$CARGO_TARGET_DIR" target`)
	}
	app.run("cargo fmt --all --check && cargo clippy --locked --all-targets -- -D warnings && " + app.Test)
	app.run("cargo clippy --workspace --release --target wasm32-wasip2 -- -D warnings")
	app.dev(func(url string) {
		checkNotes(t, url)
		app.run("head -c 5000000 /dev/urandom >photo && curl -fT photo " + url + "/api/files/ && curl -f " + url +
			"/api/files/photo | cmp - photo && sed -i.old 's/no such file/such file here/' src/files.rs")
		rig.Wait(t, "dev to rebuild the app", buildPatience, func() error {
			said := app.run("curl -s " + url + "/api/files/absent")
			return rig.Want(said, strings.Contains(said, "such file here"), true)
		})
	})
	app.deployAfterEdit("src/main.rs")
}

//test:large
func TestLargePythonTemplateWorks(t *testing.T) {
	app := initLargeApp(t, "python")
	app.dev(func(url string) { checkNotes(t, url) })
	app.run(app.Test)
	app.deployAfterEdit("notes.py")
}

//test:large
func TestLargePocketBaseTemplateWorks(t *testing.T) {
	app := initLargeApp(t, "pocketbase")
	app.run("go mod tidy -diff && go vet ./...")
	app.devWith("", func(url string, said *transcript) {
		app.run(app.Test + " " + url)
		if strings.Contains(said.String(), "WARN") {
			t.Error("PocketBase has printed a warning")
		}
	})
	app.run(app.Test + " " + app.deploy())
}

// newApp is an app that `wasmatrix init` has created outside of the repository.
type newApp struct {
	scaffold.Template

	t   *testing.T
	dir string
	env []string
}

func appIn(t *testing.T, dir string) *newApp {
	t.Helper()
	return &newApp{t: t, dir: dir, env: []string{
		"PATH=" + filepath.Dir(product.Client) + ":" + os.Getenv("PATH"), "WASMATRIX_DATA_DIR=" + filepath.Join(dir, "data"),
	}}
}

func initApp(t *testing.T, template string) *newApp {
	t.Helper()
	app := appIn(t, t.TempDir())
	app.Template, _ = scaffold.Find(template)
	if said := app.run("wasmatrix init 'My Café' --template " + template); strings.Contains(said, "note:") {
		t.Fatal(said)
	}
	app.dir = filepath.Join(app.dir, "My Café")
	return app
}

func initLargeApp(t *testing.T, template string) *newApp {
	t.Helper()
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("downloads packages and compiles for minutes; run `make large`")
	}
	return initApp(t, template)
}

func (a *newApp) command(ctx context.Context, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "sh", "-c", script)
	cmd.Dir = a.dir
	cmd.Env = append(cmd.Environ(), a.env...)
	return cmd
}

// run runs a script in the app's directory, and returns its output.
func (a *newApp) run(script string) string {
	a.t.Helper()
	said, err := a.command(a.t.Context(), script).CombinedOutput()
	if err != nil {
		a.t.Fatalf("%s: %v\n%s", script, err, said)
	}
	return string(said)
}

// dev calls check with the URL of the app, while `wasmatrix dev` runs it.
func (a *newApp) dev(check func(url string)) {
	a.t.Helper()
	a.devWith("", func(url string, _ *transcript) { check(url) })
}

// devWith does the same for an argument of dev. check also gets the command's output.
func (a *newApp) devWith(argument string, check func(url string, said *transcript)) {
	a.t.Helper()
	ctx, interrupt := context.WithCancel(a.t.Context())
	said := &transcript{}
	cmd := a.command(ctx, "exec wasmatrix dev --no-open "+argument)
	cmd.Stdout, cmd.Stderr = said, said
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	if err := cmd.Start(); err != nil {
		a.t.Fatal(err)
	}
	defer func() {
		interrupt()
		if err := cmd.Wait(); a.t.Failed() || !cmd.ProcessState.Success() {
			a.t.Errorf("wasmatrix dev: %v\n%s", err, said)
		}
	}()
	var served []string
	rig.Wait(a.t, "dev to run the app", buildPatience, func() error {
		if strings.Contains(said.String(), "error: ") {
			a.t.Fatal("dev has failed")
		}
		served = regexp.MustCompile(`serving (http://[^/]+)`).FindStringSubmatch(said.String())
		return rig.Want("a URL was printed", served != nil, true)
	})
	check(served[1], said)
}

// deploy runs the app in a new cluster, and returns its URL.
func (a *newApp) deploy() string {
	a.t.Helper()
	n := product.Form(a.t, 1).Any()
	a.env = append(a.env, "WASMATRIX_ADDR="+n.Addr())
	a.deploysQuietly("wasmatrix deploy", "my-cafe")
	return "http://" + n.IP + ":8080"
}

// deploysQuietly deploys a new app twice, as a script does, and checks that nothing is noted.
func (a *newApp) deploysQuietly(command, app string) {
	a.t.Helper()
	for _, want := range []string{"Release 1 of " + app + " is running.", app + " runs like this already"} {
		if said := a.run(command); !strings.Contains(said, want) || strings.Contains(said, "note:") {
			a.t.Fatalf("want %q and no note in:\n%s", want, said)
		}
	}
}

// deployAfterEdit deploys an app with a build command, and checks that only a changed source makes
// a plain deploy build.
func (a *newApp) deployAfterEdit(source string) {
	a.t.Helper()
	checkNotes(a.t, a.deploy())
	if said := a.run("wasmatrix deploy"); strings.Contains(said, "building api") {
		a.t.Errorf("after a build: %s", said)
	}
	if said := a.run("echo >>" + source + " && wasmatrix deploy"); !strings.Contains(said, "building api") {
		a.t.Errorf("after an edit: %s", said)
	}
}

// checkNotes uses the API and the page that the templates with a program have in common.
func checkNotes(t *testing.T, url string) {
	t.Helper()
	const markup = `<img src=x onerror=alert(1)> ü'); --`
	for _, step := range []struct {
		method, path, body string
		status             int
		part               string
	}{
		{"GET", "", "", 200, "[]"},
		{"POST", "", `{"text": " buy milk "}`, 201, `{"id":1,"text":"buy milk"}`},
		{"POST", "", `{"text": "` + strings.Repeat("é", 500) + `"}`, 201, `"id":2`},
		{"POST", "", `{"text": "` + strings.Repeat("é", 501) + `"}`, 400, "1 to 500 characters"},
		{"POST", "", `{"text": " "}`, 400, `{"error":"a note needs a text`},
		{"POST", "", `{"text`, 400, ""},
		{"GET", "", "", 200, `,{"id":1,"text":"buy milk"}]`},
		{"DELETE", "/2", "", 204, ""},
		{"DELETE", "/2", "", 404, "no such note"},
	} {
		r, err := http.NewRequestWithContext(t.Context(), step.method, url+"/api/notes"+step.path, strings.NewReader(step.body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		if _ = resp.Body.Close(); err != nil || resp.StatusCode != step.status || !strings.Contains(string(body), step.part) {
			t.Fatalf("%+v: got %s %s, %v", step, resp.Status, body, err)
		}
	}

	page := browser.Start(t).Open(url, 800, 600)
	page.Shows("my-cafe", "buy milk")
	browser.Eval[bool](page, fmt.Sprintf("document.forms[0].text.value = %q; document.forms[0].requestSubmit(); true", markup))
	page.Shows(markup)
	browser.Eval[bool](page, `document.querySelector("li button").click(); true`)
	page.Wait(`document.querySelector("ul").innerText.includes("buy milk") && document.querySelectorAll("li").length == 1`)
	if faults := page.Faults(); len(faults) > 0 {
		t.Errorf("the page: %q", faults)
	}
}
