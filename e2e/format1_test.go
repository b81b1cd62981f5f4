//go:build all

package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// released is the commit whose programs and data keep working in all later ones. A test in
// internal/conventions knows its commands, flags and other names.
const released = "64ca27c"

// The cluster has data of every kind from the released version, and a guest built with its SDK.
// A new node joins. Then the old nodes are upgraded one by one, keeping their data, and two are
// downgraded again. All commands are those of the released version.
//
//test:long
func TestRollingUpgradeAndDowngrade(t *testing.T) {
	t.Parallel()
	old, source := buildReleased(t, released)
	upgraded := product
	upgraded.Client = old.Client
	c := old.Precompiled(t, "run", "--http", "/", notesOf(t, source)).Form(t, 3)
	waitVoters(t, c, 3)
	data := store(t, c, source)
	data.check(t, c, "before the upgrade")

	newcomer := c.Node("n4")
	newcomer.Install(upgraded)
	newcomer.Start("--join", c.Nodes()[0].IP)
	c.WaitFormed(4)
	data.check(t, c, "after a new node joined")
	worksWithAnOldLeader(t, newcomer)
	newcomer.Install(upgraded)

	for at, n := range c.Nodes()[:3] {
		n.Install(upgraded)
		updated := make(chan error, 1)
		go func() { // also while nodes are down
			r := newcomer.CLI("update", "--timeout", "1m", "--env", fmt.Sprint("STEP=", at), "notes", data.notes)
			updated <- r.Err()
		}()
		takeDown(t, n, at == 1)
		n.Restart()
		if err := <-updated; err != nil {
			t.Errorf("update during the upgrade of %s: %v", n.Name, err)
		}
		c.WaitFormed(4)
		data.check(t, c, "after the upgrade of "+n.Name)
	}
	waitProvider(t, newcomer, "tcp", "running") // the released version has no such types
	waitProvider(t, newcomer, "sql", "running")
	restores(t, data)
	backsUp(t, newcomer)
	leader := c.Leader()
	for at, n := range []*rig.Node{leader, c.Followers()[0]} {
		n.Install(old)
		takeDown(t, n, at == 1)
		n.Restart()
		c.WaitFormed(4)
		data.check(t, c, "after the downgrade of "+n.Name)
	}
}

// releases maps commits to functions that build them once.
var releases sync.Map

// buildReleased builds a commit, and returns it with the directory of its source.
func buildReleased(t *testing.T, commit string) (old rig.Product, source string) {
	t.Helper()
	if err := exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		t.Skipf("this copy of the source has no history, so it lacks commit %s: %v", commit, err)
	}
	dir := filepath.Join(filepath.Dir(product.Client), commit)
	build, _ := releases.LoadOrStore(commit, sync.OnceValues(func() (rig.Product, error) { return rig.BuildRevision(commit, dir) }))
	old, err := build.(func() (rig.Product, error))()
	if err != nil {
		t.Fatal(err)
	}
	return old, filepath.Join(dir, "source")
}

// worksWithAnOldLeader checks the status page and the current command line on a new node.
func worksWithAnOldLeader(t *testing.T, n *rig.Node) {
	t.Helper()
	n.Install(product)
	if code, page, err := n.Get("/"); code != http.StatusOK {
		t.Errorf("the status page has status %d (%v): %s", code, err, page)
	}
	if lines := n.Logs("--search", "absent", "kept"); len(lines) > 0 {
		t.Errorf("a search found %v", lines)
	}
	file := filepath.Join(t.TempDir(), "snapshot") // the documentation advises it before an upgrade
	mustRefuse(t, n, "add --metadata-only", "operator", "snapshot", "save", file)
	n.JSON(new(any), "operator", "snapshot", "save", "--metadata-only", file)
	mustRefuse(t, n, "upgrade all nodes first", "sql", "shop", "SELECT 1")
	mustRefuse(t, n, "upgrade all nodes first", "secret", "set", "key", "value")
	mustRefuse(t, n, "upgrade all nodes first", "run", "--queue", "mail", actor(t))
	mustRefuse(t, n, "upgrade all nodes first", "run", "--secret", "KEY=key", actor(t))
}

func takeDown(t *testing.T, n *rig.Node, graceful bool) {
	t.Helper()
	if !graceful {
		n.Kill()
		return
	}
	if code := n.Leave(40 * time.Second); code != 0 {
		t.Errorf("%s exited with code %d", n.Name, code)
	}
}

// stored is what a user of the released version has.
type stored struct {
	kept     map[string]rig.Instance // instances with files
	notes    string                  // the module of an HTTP API that keeps notes in the cluster
	token    string
	snapshot string
}

// notesOf builds an example from the source of a release.
func notesOf(t *testing.T, source string) string {
	t.Helper()
	return guest.Go(t, filepath.Join(source, "examples", "notes", "go"), "-buildmode=c-shared")
}

func store(t *testing.T, c *rig.Cluster, source string) stored {
	t.Helper()
	files := t.TempDir()
	if err := os.WriteFile(filepath.Join(files, "greeting"), []byte("hello\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	notes := notesOf(t, source)
	n := c.Any()
	s := stored{notes: notes, snapshot: filepath.Join(t.TempDir(), "snapshot")}
	s.kept = byID(n.Run("--name", "kept", "--count", "6", "--restart", "always", "--files", files+":/etc", actor(t), "--",
		"cat", "/etc/greeting", "forever"))
	n.Run("--name", "stopped", "--restart", "always", actor(t), "--", "forever")
	n.JSON(&[]rig.Instance{}, "stop", "stopped")
	n.JSON(&struct{}{}, "provider", "start", "kv", "--id", "archive", "--set", "quota=2MiB")
	n.Run("--name", "notes", "--count", "2", "--http", "/notes", "--capability", "archive=kv:read", "--capability",
		"kv=kv:read,kv:write", notes)
	rig.Wait(t, "a note to be stored", time.Minute, func() error {
		return note(http.MethodPut, n, "buy milk")
	})
	var created struct {
		Token string `json:"token"`
	}
	n.JSON(&created, "token", "create", "--name", "mia", "--role", "operator")
	s.token = created.Token
	n.JSON(&struct{}{}, "operator", "snapshot", "save", s.snapshot)
	return s
}

// note writes or reads a note through a node.
func note(method string, via *rig.Node, text string) error {
	req, err := http.NewRequest(method, "http://"+via.IP+":8080/notes/today", bytes.NewBufferString(text))
	if err != nil {
		return err
	}
	client := http.Client{Timeout: 30 * time.Second}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	return rig.Want("the answer of the API", fmt.Sprint(resp.StatusCode, string(body)), fmt.Sprintf("200{\"text\":%q}\n", text))
}

// check fails the test unless every node has all that is stored, and accepts requests and
// instances.
func (s stored) check(t *testing.T, c *rig.Cluster, when string) {
	t.Helper()
	for _, n := range c.Nodes() {
		rig.Wait(t, "all instances to run, listed through "+n.Name+" "+when, 60*time.Second, func() error {
			listed, err := n.TryPS("--name", "kept")
			if err != nil {
				return err
			}
			running := 0
			for id, i := range byID(listed) {
				if _, ours := s.kept[id]; ours && i.Status == "running" {
					running++
				}
			}
			if len(listed) != len(s.kept) || running != len(s.kept) {
				return fmt.Errorf("%d listed, %d of %d running", len(listed), running, len(s.kept))
			}
			return nil
		})
		if listed, err := n.TryPS("--name", "stopped"); err != nil || len(listed) > 0 {
			t.Errorf("%s, the stopped instance is listed as %v through %s (%v)", when, listed, n.Name, err)
		}
		rig.Wait(t, "the stored note through "+n.Name+" "+when, 60*time.Second, func() error {
			return note(http.MethodGet, n, "buy milk")
		})
		if r := n.CLIAs(s.token, "provider", "inspect", "archive"); r.Code != 0 {
			t.Errorf("%s, a user asks %s for a provider: %v", when, n.Name, r.Err())
		}
	}
	for at, n := range c.Nodes() {
		mustRunOn(t, n, c.Nodes()[(at+1)%len(c.Nodes())])
	}
}

// restores checks that a new cluster takes over the providers in a snapshot, and can replicate
// keys. It used to wait for the node that had founded their group in the old cluster.
func restores(t *testing.T, s stored) {
	t.Helper()
	n := product.Form(t, 1).Any()
	r := n.CLI("operator", "snapshot", "restore", "--force", s.snapshot)
	if r.Code != 0 || !strings.Contains(r.Stderr, "the tokens of mia belong to the other cluster") {
		t.Errorf("restore: %v, %q", r.Err(), r.Stderr)
	}
	n.JSON(&struct{}{}, "provider", "inspect", "archive")
	waitProvider(t, n, "sql", "running") // the snapshot lacks it, and its nodes don't support it
	waitPrinted(t, n, runStoring(t, n, "writer", "set", "a", "1"), "set a = 1", 0)
}

// backsUp checks that both command lines save and restore an upgraded cluster, and that the current
// one saves the keys from before the upgrade.
func backsUp(t *testing.T, n *rig.Node) {
	t.Helper()
	old, current := filepath.Join(t.TempDir(), "old"), filepath.Join(t.TempDir(), "current")
	n.JSON(&struct{}{}, "operator", "snapshot", "save", old)
	out, err := exec.Command(product.Client, "operator", "snapshot", "save", "--addr", n.Addr(), current).CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("with 1 key and 0 databases")) {
		t.Errorf("save: %v: %s", err, out)
	}
	n.JSON(&struct{}{}, "operator", "snapshot", "restore", old)
}
