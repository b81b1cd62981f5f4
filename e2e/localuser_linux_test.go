//go:build all

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// nobody is the id of a user that owns nothing.
const nobody = 65534

// The data directories exist before the first start, and are open to all users. Recovering the
// quorum writes a snapshot of the metadata, which contains the password.
func TestOtherUsersCannotReadPasswordsInTheDataDirectory(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("acting as another user needs root")
	}
	const password = "correct-horse"
	c, public := product.New(t), publicDir(t)
	for _, name := range []string{"n1", "n2", "n3"} {
		n := c.NodeOn(name, rig.Host{DataDir: filepath.Join(public, name)})
		if err := os.Mkdir(n.DataDir, 0o755); err != nil {
			t.Fatal(err)
		}
		n.Start("--join", c.Address(11), "--bootstrap-expect", "3")
	}
	c.WaitFormed(3)
	waitVoters(t, c, 3)
	if err := c.Any().CLI("provider", "start", "kv", "--id", "cache",
		"--backend", "redis://:"+password+"@127.0.0.1:1").Err(); err != nil {
		t.Fatal(err)
	}
	left, _ := loseQuorum(t, c)
	recoverOn(t, left)
	if said := asNobody(t, "ls", public); !strings.Contains(said, left.Name) {
		t.Fatalf("the other user can't even list the directory above: %s", said)
	}
	for _, n := range c.Nodes() {
		if said := asNobody(t, "grep", "-r", "--text", password, n.DataDir); strings.Contains(said, password) {
			t.Errorf("another user can read the password in %s:\n%s", n.DataDir, said)
		}
		// A process of another user may have opened a directory before it was closed.
		open, err := exec.Command("find", n.DataDir, "-ignore_readdir_race", "-not", "-type", "l", "-perm", "/077").CombinedOutput()
		if err != nil || len(open) > 0 {
			t.Errorf("other users may access these files (%v):\n%s", err, open)
		}
		if !strings.Contains(n.Log(), "closed the data directory to other users") {
			t.Errorf("%s didn't log that it changed the directory", n.Name)
		}
	}
}

// publicDir returns a temporary directory that all users can list. Those of t.TempDir are private.
func publicDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "wasmatrix-public-") //nolint:usetesting // see above
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// asNobody runs a command as another user, and returns its output.
func asNobody(t *testing.T, words ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	said, _ := cmd.CombinedOutput() // grep fails if it finds nothing or may not read a file
	return string(said)
}

func TestDataDirectoryOfAnotherUserIsRejected(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("acting as another user needs root")
	}
	public := publicDir(t)
	dir := filepath.Join(public, "data")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(dir, 0o777); err != nil { // the user may write to it, but doesn't own it
		t.Fatal(err)
	}
	installed := filepath.Join(public, "wasmatrix") // where the user can run it
	if err := os.Link(product.Node, installed); err != nil {
		t.Fatal(err)
	}
	for _, flags := range [][]string{{"--check-config"}, {}} {
		said := asNobody(t, append([]string{installed, "agent", "--data-dir", dir, "--name", "n"}, flags...)...)
		if !strings.Contains(said, "chown 65534 "+dir) {
			t.Errorf("agent %v said: %s", flags, said)
		}
	}
}

// The advice to start another agent would create a second cluster.
func TestOtherUsersLearnWhoMayUseANode(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("acting as another user needs root")
	}
	public := publicDir(t)
	installed, data := filepath.Join(public, "wasmatrix"), filepath.Join(public, "data")
	if err := errors.Join(os.Link(product.Client, installed), os.Mkdir(data, 0o700)); err != nil {
		t.Fatal(err)
	}
	said := asNobody(t, installed, "members", "--addr", "unix:"+filepath.Join(data, "node.sock"))
	if !strings.Contains(said, "only root can use the node on this host ("+data) || !strings.Contains(said, "sudo") {
		t.Errorf("it said: %s", said)
	}
}

// Any user can read the arguments of all processes.
func TestSecretsFromFilesAreNotInProcessLists(t *testing.T) {
	t.Parallel()
	const secret = "correct-horse"
	n := product.Form(t, 1).Any()
	file := filepath.Join(t.TempDir(), "secret") // a pipe, so that the commands run until they are observed
	if err := syscall.Mkfifo(file, 0o600); err != nil {
		t.Fatal(err)
	}
	for content, args := range map[string][]string{
		"redis://:" + secret + "@127.0.0.1:1\n": {"provider", "start", "kv", "--id", "cache", "--backend", "@" + file},
		secret + "\n":                           {"run", "--name", "teller", "--env", "WORD=@" + file, actor(t), "--", "env", "WORD"},
	} {
		cmd := n.Command(t.Context(), args...)
		var said bytes.Buffer
		cmd.Stdout, cmd.Stderr = &said, &said
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		var pipe *os.File
		rig.Wait(t, "the command to read the file", 10*time.Second, func() (err error) {
			pipe, err = os.OpenFile(file, os.O_WRONLY|syscall.O_NONBLOCK, 0) // fails without a reader
			return err
		})
		listed, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", cmd.Process.Pid))
		if err != nil || !bytes.Contains(listed, []byte(file)) || bytes.Contains(listed, []byte(secret)) {
			t.Errorf("the process list has %q, %v", listed, err)
		}
		if _, err := pipe.WriteString(content); err != nil {
			t.Error(err)
		}
		if err := pipe.Close(); err != nil {
			t.Error(err)
		}
		if err := cmd.Wait(); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, said.String())
		}
	}
	waitPrinted(t, n, "teller", "WORD="+secret, 0)
	var provider struct{ Backend string }
	n.JSON(&provider, "provider", "inspect", "cache")
	if provider.Backend != "redis://:xxxxx@127.0.0.1:1" {
		t.Errorf("the backend is %q", provider.Backend)
	}
}
