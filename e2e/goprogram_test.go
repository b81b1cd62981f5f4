//go:build all

package e2e

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/sqlserver"
)

func TestOrdinaryGoServerRunsInAPool(t *testing.T) {
	t.Parallel()
	project, err := filepath.Abs(filepath.Join("testdata", "board"))
	if err != nil {
		t.Fatal(err)
	}
	seed, server := filepath.Join(project, "cmd", "seed"), filepath.Join(project, "cmd", "server")
	const grant, asPool = "--capability=sql=sql:read,sql:write", "--process=false"
	n := product.Precompiled(t, "run", grant, seed).Precompiled(t, "run", grant, asPool, "--http", "/", server).Form(t, 1).Any()
	listener, err := net.Listen("tcp", n.IP+":0")
	if err != nil {
		t.Fatal(err)
	}
	answer := func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "from outside") }
	outside := &http.Server{Handler: http.HandlerFunc(answer)}
	go outside.Serve(listener) //nolint:errcheck // Close ends it
	defer outside.Close()
	address := listener.Addr().String()
	const sql = "sql: [sql:read, sql:write]"
	file := filepath.Join(t.TempDir(), "wasmatrix.yaml")
	text := fmt.Sprintf(`app: shop
components:
  seed: {module: %q, release-step: true, capability: {%s}}
  web: {module: %q, process: false, http: /, env: {TZ: Asia/Tokyo},
    capability: {%[2]s, http: [http:request, "http:domain:%[4]s"], tcp: ["tcp:connect:%[4]s"]}}
`, seed, sql, server, address)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if r := n.CLI("deploy", file); r.Err() != nil {
		t.Fatalf("deploy: %v\n%s", r.Err(), r.Stderr)
	}
	exchange(t, n, request(t, http.MethodGet, "/visits", nil))
	rig.Wait(t, "a guest to be reused", time.Minute, func() error {
		_, body := exchange(t, n, request(t, http.MethodGet, "/visits", nil))
		return rig.Want("answer", body, "base true")
	})
	for _, step := range []struct{ path, want string }{
		{"/zone?q=Europe/Berlin", "Europe/Berlin"},
		{"/stored-time", "1970-01-01 09:00:00+09:00"},
		{"/mattn?q=seeded", "duplicate"},
		{"/mattn?q=first", "stored"},
		{"/mattn?q=second&parent=none", "orphan"},
		{"/modernc?q=first", "duplicate"},
		{"/modernc?q=second&parent=none", "stored"},
		{"/second", "/cache.db would be the same database as /board.db"},
		{"/lock", "Not implemented"},
		{"/upload?q=/tmp/part", "saved"},
		{"/upload?q=avatar.png", "ead-only file system"},
		{"/get?q=http://" + address, "from outside"},
		{"/own-client?q=http://" + address, "from outside"},
		{"/get?q=" + url.QueryEscape("http://localhost:3000/zone?q=UTC"), "UTC"},
		{"/dial?q=" + address, "\r\n\r\nfrom outside"},
		{"/get?q=http://" + n.IP + ":1", "http:domain:" + n.IP},
		{"/dial?q=" + n.IP + ":1", "tcp:connect:" + n.IP},
	} {
		if _, body := exchange(t, n, request(t, http.MethodGet, step.path, nil)); !strings.Contains(body, step.want) {
			t.Errorf("%s answers %q, want %q", step.path, body, step.want)
		}
	}
	if r := n.CLI("sql", "shop", "SELECT group_concat(title) FROM posts"); !strings.Contains(r.Stdout, "first,second,seeded") {
		t.Errorf("the app's database has %s%s", r.Stdout, r.Stderr)
	}
	awaitOutput(t, n, "shop.web", "because a pool keeps no files")
	left, err := http.Get("http://" + n.Ingress() + "/slow")
	if err != nil || left.Body.Close() != nil {
		t.Fatal(err)
	}
	rig.Wait(t, "the handler to finish without its client", time.Minute, func() error {
		titles := n.CLI("sql", "shop", "SELECT title FROM posts").Stdout
		return rig.Want(titles, strings.Contains(titles, "finished"), true)
	})
	if err := os.WriteFile(file, []byte(strings.Replace(text, "process: false, ", "", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	mustRefuse(t, n, "component web runs as a pool, but a Go server is a process by default", "deploy", "--yes", file)

	for want, flags := range map[string][]string{
		"the configuration is wrong": {"--env", "BROKEN=1", "--capability", "sql=sql:read"},
		"capability: {sql:":          nil,
	} {
		args := slices.Concat([]string{"run", "--addr", n.Addr(), asPool, "--http", "/broken"}, flags, []string{server})
		out, err := exec.CommandContext(t.Context(), product.Client, args...).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "the server doesn't start") || !strings.Contains(string(out), want) {
			t.Errorf("a server that exits at once gives %v, want %q:\n%s", err, want, out)
		}
	}
	mustRefuse(t, n, "is a Go server: add --process", "module", "push", server)
	var pushed copiedModule
	n.JSON(&pushed, "module", "push", asPool, server)
	n.Run("--name", "plain", "--http", "/zone/plain", "--capability", "sql=sql:read", pushed.ModuleHash)
	if r := n.CLI("update", "--env", "A=b", "plain", server); r.Err() != nil {
		t.Errorf("an update without --http doesn't build a server: %v", r.Err())
	}
}

func TestDevRunsAGoServerWithoutARouteAsAProcess(t *testing.T) {
	t.Parallel()
	app := initApp(t, "go")
	app.run("rm wasmatrix.yaml")
	app.devWith("--capability sql=sql:read,sql:write .", func(string, *transcript) {
		said := app.run("wasmatrix inspect -o json $(wasmatrix ps -q)")
		if !strings.Contains(said, `"process": true`) || !strings.Contains(said, `"volume": "/"`) {
			t.Error(said)
		}
		hash := app.run("wasmatrix module push --process . 2>&1 | grep -o 'sha256:[0-9a-f]*'")
		if !strings.Contains(said, strings.TrimSpace(hash)) {
			t.Errorf("module push --process has built another module, %s", hash)
		}
	})
}

func TestDevRebuildsAGoProgram(t *testing.T) {
	t.Parallel()
	for _, given := range []string{"cmd", "wasmatrix.yaml"} {
		t.Run(given, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			write := func(name, content string) {
				path := filepath.Join(dir, name)
				if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			write("go.mod", "module clock\n\ngo 1.24\n")
			write("wasmatrix.yaml", "app: clock\ncomponents:\n  tell: {module: ./cmd, restart: never}\n")
			write("cmd/main.go", "package main\n\nimport \"clock/words\"\n\nfunc main() { println(words.Now) }\n")
			write("words/words.go", "package words\n\nconst Now = \"it is early\"\n")
			cmd := exec.CommandContext(t.Context(), product.Node, "dev", "--no-open", given)
			output := &transcript{}
			cmd.Dir, cmd.Stdout, cmd.Stderr = dir, output, output
			cmd.Env = append(os.Environ(), "WASMATRIX_DATA_DIR="+filepath.Join(t.TempDir(), "data"))
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			defer func() {
				if err := cmd.Process.Signal(syscall.SIGINT); err != nil || cmd.Wait() != nil || t.Failed() {
					t.Errorf("wasmatrix dev: %v, %v\n%s", err, cmd.ProcessState, output)
				}
			}()
			rig.Wait(t, "the program to run", buildPatience, output.has("it is early"))
			write("words/words.go", "package words\n\nconst Now = later\n")
			rig.Wait(t, "the mistake to be shown", 3*time.Minute, output.has("words.go:3", "undefined: later"))
			write("words/words.go", "package words\n\nconst Now = \"it is late\"\n")
			rig.Wait(t, "the changed program to run", 3*time.Minute, output.has("it is late"))
		})
	}
}

//test:large
func TestLargeGoServerKeepsItsConnectionToPostgreSQL(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("needs pgx; run `make large`")
	}
	t.Parallel()
	n := product.Form(t, 1).Any()
	postgres := sqlserver.Postgres(t)
	n.Run("--process=false", "--http", "/", "--env", "DATABASE_URL="+postgres.URL(sqlserver.Database),
		"--capability", "tcp=tcp:connect:"+postgres.Addr, "../runtime/testdata/sockets/drivers/go/ordinary")
	_, first := exchange(t, n, request(t, http.MethodGet, "/", nil))
	_, second := exchange(t, n, request(t, http.MethodGet, "/", nil))
	if !strings.HasPrefix(first, "42 from ") || second != first {
		t.Errorf("the server answers %q, and then %q", first, second)
	}
}

func TestErrorsOfTheGoCompilerKeepTheirLines(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod": "module wrong\n\ngo 1.26\n", "main.go": "package main\n\nfunc main() {\n\tone()\n\ttwo()\n}\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// The build comes first, so nobody asks the registry.
	out, err := exec.CommandContext(t.Context(), product.Node, "module", "push", dir, "127.0.0.1:1/wrong:1").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "\nerror: ./main.go:4:2: undefined: one\nerror: ./main.go:5:2: undefined: two") {
		t.Fatalf("%v:\n%s", err, out)
	}
}
