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
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// released is version 0.1.
const released = "64ca27c"

// The cluster has data of every kind, and a guest built with the SDK of that version.
//
//test:long
func TestFormat1OpensWithInstancesKeysProvidersAndTokens(t *testing.T) {
	t.Parallel()
	old, source := buildReleased(t, released)
	c := old.Precompiled(t, "run", "--http", "/", notesOf(t, source)).Form(t, 3)
	waitVoters(t, c, 3)
	data := store(t, c, source)
	data.check(t, c, "before the upgrade")

	upgradeAll(t, c, product)
	data.check(t, c, "after the upgrade")
	n := c.Any()
	n.JSON(new(any), "update", "--timeout", "2m", "--env", "STEP=1", "notes", data.notes)
	data.check(t, c, "after an update")
	waitProvider(t, n, "tcp", "running") // version 0.1 has no such types
	waitProvider(t, n, "sql", "running")
	restores(t, data)
	backsUp(t, n)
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

// backsUp checks that a new snapshot has the keys from before the upgrade.
func backsUp(t *testing.T, n *rig.Node) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "snapshot")
	out, err := exec.Command(product.Client, "operator", "snapshot", "save", "--addr", n.Addr(), file).CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("with 1 key and 0 databases")) {
		t.Errorf("save: %v: %s", err, out)
	}
}
