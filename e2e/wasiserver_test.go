//go:build all

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

const itemsHost = "items.example.test"

// itemsApp writes an app file for the WASI server with its own SQLite, with further lines for its
// component and after it.
func itemsApp(t *testing.T, more string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	text := fmt.Sprintf("app: items\ncomponents:\n  web:\n    module: %s\n    process: true\n    volume: /data\n    http: %s/\n%s",
		guest.Server(t, true), itemsHost, more)
	if err := os.WriteFile(filepath.Join(dir, "wasmatrix.yaml"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

func askHost(n *rig.Node, method, host, path string) (string, error) {
	req, err := http.NewRequest(method, "http://"+n.Ingress()+path, http.NoBody)
	if err != nil {
		return "", err
	}
	req.Host = host
	resp, err := (&http.Client{Timeout: 20 * time.Second}).Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s %s: %s %s", method, path, resp.Status, body)
	}
	return string(body), err
}

func storeItem(via *rig.Node, id int) error {
	_, err := askHost(via, http.MethodPost, itemsHost, fmt.Sprint("/wasi/", id))
	return err
}

// hasItems checks that a database is intact, and has some items.
func hasItems(t *testing.T, n *rig.Node, host string, ids []int) {
	t.Helper()
	waitHostServes(t, n, host, "/wasi/check", "ok ")
	for _, id := range ids {
		waitHostServes(t, n, host, fmt.Sprint("/wasi/", id), "")
	}
}

// saysAll runs a command that must succeed and print some texts.
func saysAll(t *testing.T, n *rig.Node, args []string, texts ...string) {
	t.Helper()
	cmd := n.Command(t.Context(), args...)
	cmd.Args = slices.DeleteFunc(cmd.Args, func(arg string) bool { return arg == "-o" || arg == "json" }) // notes are for people
	out, err := cmd.CombinedOutput()
	for _, text := range texts {
		if err != nil || !strings.Contains(string(out), text) {
			t.Errorf("%q: %v, want %q in\n%s", args, err, text, out)
		}
	}
}

func TestOwnSQLiteOutlastsKillsRestoresAndPreviews(t *testing.T) {
	t.Parallel()
	for name, pragmas := range map[string]string{
		"defaults": "SELECT 1", "unsynced log": "PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode=WAL; PRAGMA synchronous=OFF",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := itemsApp(t, "    env: {PRAGMAS: '"+pragmas+"'}\n")
			n := product.Precompiled(t, "deploy", dir).Form(t, 1).Any()
			n.JSON(new(any), "deploy", "--timeout", "2m", dir)
			w := startWriter(t, []*rig.Node{n}, storeItem)
			w.waitForMore(t, "the first run")
			had, then := w.acknowledged(), time.Now()
			next := itemsApp(t, "    env: {PRAGMAS: '"+pragmas+"', V: 2}\n    http-check: /wasi/check\n")
			saysAll(t, n, []string{"deploy", "--timeout", "2m", "--plan", "--trial", next}, "trial of web: started")
			for range 2 {
				w.waitForMore(t, "a later run")
				n.Kill()
				n.Restart()
			}
			w.waitForMore(t, "the last run")
			w.stop()
			waitHostServes(t, n, itemsHost, "/wasi/half", "") // the lock is taken, and the journal is needed
			n.Kill()
			n.Restart()
			hasItems(t, n, itemsHost, w.acknowledged())

			n.JSON(new(any), "app", "previews", "--public", "items")
			n.JSON(new(any), "deploy", "--timeout", "2m", "--preview", "7", dir)
			hasItems(t, n, "items-7.localhost", w.acknowledged())

			waitHostServes(t, n, itemsHost, "/wasi/half", "")
			copied := filepath.Join(t.TempDir(), "items.db")
			saysAll(t, n, []string{"volume", "get", "items.web", "items.db", copied}, "belongs to the database")
			mustRefuse(t, n, "is incomplete without", "volume", "get", "items.web", "items.db", "-")
			n.JSON(new(any), "app", "restore", "--yes", "--timeout", "5m", "--to", then.Format(time.RFC3339Nano), "items")
			hasItems(t, n, itemsHost, had)
			last := w.acknowledged()[len(w.acknowledged())-1]
			if err := hostAnswerHas(n, itemsHost, fmt.Sprint("/wasi/", last), "404"); err != nil {
				t.Error(err)
			}

			n.JSON(new(any), "volume", "put", "items.web", copied, "items.db")
			count := fmt.Sprintf("SELECT count(*) || '.' FROM items WHERE id = '%d'", last)
			saysAll(t, n, []string{"exec", "items.web", "--", "sql", count}, "1.")
			out, err := exec.Command("sqlite3", copied, "PRAGMA integrity_check", count).CombinedOutput()
			if err != nil || string(out) != "ok\n1.\n" {
				t.Errorf("the copy: %s, %v", out, err)
			}
		})
	}
}

func TestDeployExplainsWhatAWASIServerLacks(t *testing.T) {
	t.Parallel()
	dir := itemsApp(t, "    early-commits: true\n    database: /data/items.db\n    http-check: /wasi/check\n"+
		"  step:\n    module: "+guest.Server(t, true)+"\n    process: true\n    volume: /data\n    release-step: true\n"+
		"    args: [sql, \"INSERT INTO items VALUES ('step', 1)\"]\nmigrations: .\n")
	if err := os.WriteFile(filepath.Join(dir, "0001_t.sql"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	n := product.Precompiled(t, "deploy", itemsApp(t, "")).Form(t, 1).Any()
	n.JSON(new(any), "deploy", "--timeout", "2m", itemsApp(t, ""))
	saysAll(t, n, []string{"sql", "items", "SELECT 1"}, "items.web is a WASI server", "volume get items.web")
	saysAll(t, n, []string{"deploy", "--yes", "--timeout", "2m", dir},
		"`migrations` doesn't apply to web", "`early-commits` doesn't apply to web", "`database` doesn't apply to web")
	waitHostServes(t, n, itemsHost, "/wasi/check", "ok 1")

	server := guest.Server(t, false)
	saysAll(t, n, []string{"run", "--name", "cgi", "--http", "cgi.test/", server}, "if it is a server, add --process")
	if _, err := askHost(n, http.MethodGet, "cgi.test", "/"); err == nil {
		t.Error("a CGI program has listened")
	}
	rig.Wait(t, "the advice", time.Minute, func() error {
		said := n.CLI("logs", "cgi").Stdout
		return rig.Want(said, strings.Contains(said, "add `process: true`"), true)
	})
	text := "app: cgi2\ncomponents:\n  web: {module: " + server + ", http: cgi2.test/}\n"
	if err := os.WriteFile(filepath.Join(dir, "wasmatrix.yaml"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	saysAll(t, n, []string{"deploy", "--yes", dir}, "web can listen on a port, but runs once for each request")
}

//test:large
func TestLargeRustServersWork(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("downloads packages and compiles for minutes; run `make large`")
	}
	built, err := filepath.Abs(filepath.Join("..", "bin", ".rust-servers"))
	if err != nil {
		t.Fatal(err)
	}
	appIn(t, filepath.Join("testdata", "rust-servers")).run("rustup target add wasm32-wasip2 && cargo fmt --check && " +
		"cargo clippy --locked --release --target wasm32-wasip2 --target-dir " + built + " -- -D warnings && " +
		"cargo build --locked --release --target wasm32-wasip2 --target-dir " + built)
	n := product.Form(t, 1).Any()
	for _, name := range []string{"axum", "warp", "poem", "diesel"} {
		n.Run("--process", "--volume", "/data", "--http", name+".test/", filepath.Join(built, "wasm32-wasip2", "release", name+".wasm"))
		if name != "diesel" {
			waitHostServes(t, n, name+".test", "/json", `{"id":1,"text":"buy milk"}`)
		}
	}
	if _, err := askHost(n, http.MethodPost, "axum.test", "/blocking"); err == nil {
		t.Error("spawn_blocking works")
	}
	rig.Wait(t, "the cause in the log", time.Minute, func() error {
		said := n.CLI("logs", "axum").Stdout
		return rig.Want(said, strings.Contains(said, "the program needs a thread"), true)
	})
	for _, want := range []string{"1", "2"} {
		var count string
		rig.Wait(t, "diesel", time.Minute, func() (err error) {
			count, err = askHost(n, http.MethodPost, "diesel.test", "/visits")
			return err
		})
		if count != want {
			t.Errorf("diesel has counted %s visits, want %s", count, want)
		}
		n.Kill()
		n.Restart()
	}
}
