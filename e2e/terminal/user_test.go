//go:build all

package terminal

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// A terminal that is wider than most messages, so that they aren't broken within words.
const columns, rows = 300, 200

// line is a command line and what must happen.
type line struct {
	typed string // for sh; wasmatrix is in its PATH

	// shows is text on the screen after the command. Any white space matches any other, so tables
	// and broken lines need no exact copy, and … stands for any text.
	shows string
	code  int // the exit code

	// prints is the complete stdout, compared like shows. If it isn't empty, stdout is a pipe
	// instead of the terminal.
	prints string
}

// user is somebody at a terminal of the host of a node.
type user struct {
	t *testing.T
	// home is the user's home directory, in which all commands run. It contains the guest
	// actor.wasm, see internal/guest/testdata/actor.c.
	home string
	node *rig.Node
}

// newUser returns a user at the host of node n1 of the shared cluster.
func newUser(t *testing.T) user {
	t.Helper()
	return newUserAt(t, cluster.Get("n1"))
}

func newUserAt(t *testing.T, n *rig.Node) user {
	t.Helper()
	u := user{t, t.TempDir(), n}
	if err := os.Symlink(guest.Actor(t), filepath.Join(u.home, "actor.wasm")); err != nil {
		t.Fatal(err)
	}
	return u
}

// types enters command lines, one after another, and checks what happens.
func (u user) types(lines ...line) {
	u.t.Helper()
	for _, l := range lines {
		var stdout bytes.Buffer
		cmd := u.command(l.typed)
		if l.prints != "" {
			cmd.Stdout = &stdout
		}
		x := rig.OnTerminal(u.t, columns, rows, cmd)
		code, screen := x.Exited(), x.Screen()
		if code != l.code || !matches(screen, "…"+l.shows+"…") || !matches(stdout.String(), l.prints) {
			u.t.Errorf("$ %s\n%s%s\nexit code %d\n\nwant exit code %d, %q on the screen and %q in the pipe",
				l.typed, stdout.String(), screen, code, l.code, l.shows, l.prints)
		}
	}
}

// starts enters a command line that needs more input, such as a password or Ctrl+C. It returns the
// terminal without waiting for the command.
func (u user) starts(typed string) *rig.Terminal {
	u.t.Helper()
	return rig.OnTerminal(u.t, columns, rows, u.command(typed))
}

func (u user) command(typed string) *exec.Cmd {
	cmd := exec.Command("sh", "-c", typed)
	cmd.Dir = u.home
	// Settings of the developer must not change the results.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "WASMATRIX_") || strings.HasPrefix(v, "XDG_")
	})
	cmd.Env = append(cmd.Env, "HOME="+u.home, "PATH="+binDir+":"+os.Getenv("PATH"), "WASMATRIX_ADDR="+u.node.Addr())
	return cmd
}

// matches reports whether text equals pattern, in which … stands for any text and white space for
// any other.
func matches(text, pattern string) bool {
	text = strings.Join(strings.Fields(text), " ")
	parts := strings.Split(strings.Join(strings.Fields(pattern), " "), "…")
	if len(parts) == 1 {
		return text == parts[0]
	}
	rest, ok := strings.CutPrefix(text, strings.TrimSpace(parts[0]))
	for _, part := range parts[1 : len(parts)-1] {
		_, after, found := strings.Cut(rest, strings.TrimSpace(part))
		rest, ok = after, ok && found
	}
	return ok && strings.HasSuffix(rest, strings.TrimSpace(parts[len(parts)-1]))
}
