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
	"testing/fstest"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// answerHas returns an error unless the status and the body of a node's response contain a text.
func answerHas(n *rig.Node, path, want string) error { return hostAnswerHas(n, "", path, want) }

// hostAnswerHas is like answerHas, for a route with a host name.
func hostAnswerHas(n *rig.Node, host, path, want string) error {
	req, err := http.NewRequest(http.MethodGet, "http://"+n.IP+":8080"+path, http.NoBody)
	if err != nil {
		return err
	}
	req.Host = host
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if got := fmt.Sprintf("%d %s", resp.StatusCode, body); err == nil && !strings.Contains(got, want) {
		return fmt.Errorf("%s from %s is %.500q, want %.100q", path, n.Name, got, want)
	}
	return err
}

// mustRefuse runs a command that must fail with a text.
func mustRefuse(t *testing.T, n *rig.Node, want string, args ...string) {
	t.Helper()
	if r := n.CLI(args...); r.Code == 0 || !strings.Contains(r.Stderr+r.Stdout, want) {
		t.Errorf("%q: %+v, want an error with %q", args, r, want)
	}
}

func TestStaticFilesAreAnInstanceLikeAnyOther(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	script := strings.Repeat("let a;\n", 50_000)
	checkout := func(home string) string {
		dir := filepath.Join(t.TempDir(), "site")
		if err := os.CopyFS(dir, fstest.MapFS{
			"index.html": {Data: []byte(home)}, "js/app.js": {Data: []byte(script)}, "one": {Data: []byte("1\n")}, ".env": {},
		}); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	everywhere := func(path, want string) {
		t.Helper()
		for _, n := range c.Running() {
			rig.Wait(t, path, time.Minute, func() error { return answerHas(n, path, want) })
		}
	}
	n, first := c.Any(), checkout("first")
	program := guest.C(t, filepath.Join("testdata", "cgi.c"))
	mustRefuse(t, n, "need a route", "run", "--static", first)
	mustRefuse(t, n, "without a module", "run", "--static", first, "--http", "/", program)
	mustRefuse(t, n, "no files to serve", "run", "--static", t.TempDir(), "--http", "/")
	mustRefuse(t, n, "can't have --env", "run", "--static", first, "--http", "/", "--env", "A=1")
	before := n.Run("--static", first, "--http", "/site", "--http-check", "/site/one?count")
	everywhere("/site", "200 first")
	everywhere("/site/js/app.js", "200 "+script)
	everywhere("/site/.env", "404 ")

	var now []rig.Instance
	if err := os.Chtimes(filepath.Join(first, "one"), time.Time{}, time.Unix(1e9, 0)); err != nil {
		t.Fatal(err)
	}
	if n.JSON(&now, "update", "--static", first, "site"); now[0].InstanceID != before[0].InstanceID {
		t.Error("the same files replaced the instance")
	}
	clients := visit(t, "/site/one?count", c.Nodes())
	mustRefuse(t, n, "the page for unknown paths", "update", "--static-fallback", "none.html", "site")
	n.JSON(&now, "update", "--env", "A=1", "site", program)
	everywhere("/site?env", "A=1")
	n.JSON(&now, "update", "--static", checkout("second"), "--static-fallback", "/index.html", "site")
	n.JSON(&now, "update", "--static", first, "site")
	everywhere("/site/users/7", "200 first")
	n.JSON(&now, "rollback", "site")
	clients.end()

	c.Get(now[0].NodeName).Kill()
	everywhere("/site/users/7", "200 second")
}
