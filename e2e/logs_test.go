//go:build all

package e2e

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/creack/pty"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// plainLogs returns the output of logs without -o json.
func plainLogs(t *testing.T, n *rig.Node, args ...string) string {
	t.Helper()
	r := n.CLI(append([]string{"logs", "-o", "table"}, args...)...)
	if err := r.Err(); err != nil {
		t.Fatal(err)
	}
	return r.Stdout
}

func TestLogsByNameMergeAllInstances(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	n := c.Nodes()[2]
	started := n.Run("--name", "web", "--count", "3", actor(t), "--", "say", "first", "sleep", "1500", "say", "second", "forever")
	alone := n.Run("--name", "alone", actor(t), "--", "say", "hello", "forever")[0]
	rig.Wait(t, "two lines from each instance", 10*time.Second, func() error { return rig.Want("lines", len(n.Logs("web")), 6) })

	lines := n.Logs("web")
	if !slices.IsSortedFunc(lines, func(a, b rig.LogEntry) int { return a.Time.Compare(b.Time) }) {
		t.Errorf("the lines are not ordered by time: %+v", lines)
	}
	of := map[string]string{}
	for _, l := range lines {
		of[l.InstanceID] += l.Line + " "
	}
	text := strings.Split(strings.TrimSpace(plainLogs(t, n, "--tail", "1", "web")), "\n")
	slices.Sort(text)
	var want []string
	for _, i := range started {
		if of[i.InstanceID] != "first second " {
			t.Errorf("instance %s wrote %q", i.InstanceID, of[i.InstanceID])
		}
		want = append(want, i.InstanceID+" | second")
	}
	slices.Sort(want)
	if !slices.Equal(text, want) {
		t.Errorf("--tail 1 prints %q, want %q", text, want)
	}
	for _, ref := range []string{"alone", alone.InstanceID, alone.InstanceID[:30]} {
		if got := plainLogs(t, n, ref); got != "hello\n" {
			t.Errorf("logs %s prints %q", ref, got)
		}
	}
}

// followed collects the output of a running `logs -f`.
type followed struct {
	mu    sync.Mutex // guards lines
	lines []rig.LogEntry

	ended chan error
}

func follow(t *testing.T, n *rig.Node, args ...string) *followed {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	cmd := n.Command(ctx, append([]string{"logs", "-f"}, args...)...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	f := &followed{ended: make(chan error, 1)}
	go func() {
		for scanner := bufio.NewScanner(out); scanner.Scan(); {
			var line rig.LogEntry
			if json.Unmarshal(scanner.Bytes(), &line) != nil {
				line.Line = "not JSON: " + scanner.Text()
			}
			f.mu.Lock()
			f.lines = append(f.lines, line)
			f.mu.Unlock()
		}
		f.ended <- cmd.Wait()
		close(f.ended)
	}()
	t.Cleanup(func() {
		cancel()
		for range f.ended {
		}
	})
	return f
}

// shows waits until the output has a line of an instance exactly that many times.
func (f *followed) shows(t *testing.T, id, text string, times int) {
	t.Helper()
	rig.Wait(t, fmt.Sprintf("%q from %s, %d times", text, id, times), 20*time.Second, func() error {
		f.mu.Lock()
		defer f.mu.Unlock()
		count := 0
		for _, l := range f.lines {
			if l.InstanceID == id && l.Line == text {
				count++
			}
		}
		if count != times {
			return fmt.Errorf("%d times in %+v", count, f.lines)
		}
		return nil
	})
}

func TestFollowedLogsIncludeNewAndMovedInstances(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3) // so that the loss of a node doesn't end the quorum
	n := c.Nodes()[0]
	for _, on := range c.Nodes() {
		mustRunOn(t, n, on) // all nodes must accept instances before one is killed
	}
	module := actor(t)
	run := func(text string) rig.Instance {
		return n.Run("--name", "web", module, "--", "say", text, "forever")[0]
	}
	first := run("one")
	n = c.Get(first.NodeName) // the next instance starts on another node
	f := follow(t, n, "web")
	f.shows(t, first.InstanceID, "one", 1)
	second := run("two")
	f.shows(t, second.InstanceID, "two", 1)

	dying := c.Get(second.NodeName)
	token, err := n.Token("viewer")
	if err != nil {
		t.Fatal(err)
	}
	through := follow(t, dying, "--addr", dying.RPC(), "--token", token.Reveal(), "web")
	through.shows(t, second.InstanceID, "two", 1)
	dying.Kill()
	f.shows(t, second.InstanceID, "two", 2) // it restarts on the third node
	through.shows(t, second.InstanceID, "two", 2)
	short := n.Run("--name", "web", "--restart", "never", module, "--", "say", "short")[0]
	f.shows(t, short.InstanceID, "short", 1)
	through.shows(t, short.InstanceID, "short", 1)
	through.shows(t, first.InstanceID, "one", 1)

	n.JSON(new([]rig.Instance), "stop", "web")
	select {
	case err := <-f.ended:
		if err != nil {
			t.Errorf("logs -f: %v", err)
		}
	case <-time.After(20 * time.Second):
		t.Error("logs -f did not end after all instances had stopped")
	}
}

// While the node is away, the output is gone, and users must learn that.
//
//test:nightly
func TestOutputOfALostNodeReturnsWithIt(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	leader, away := c.Leader(), c.Followers()[0]
	mustRunOn(t, leader, away)
	run := func(restart string) string {
		started := leader.Run("--name", restart, "--count", "3", "--restart", restart, actor(t), "--", "say", "hello", "forever")
		for _, i := range started {
			if i.NodeName == away.Name {
				return i.InstanceID
			}
		}
		t.Fatalf("no instance runs on %s", away.Name)
		return ""
	}
	lost, moved := run("never"), run("always")
	rig.Wait(t, "the output", 10*time.Second, func() error { return rig.Want("lines", len(leader.Logs(lost)), 1) })
	away.Pause()
	rig.Wait(t, "the node to be lost", time.Minute, func() error {
		listed, err := leader.TryPS("-a")
		if err != nil {
			return err
		}
		if all := byID(listed); all[lost].Status != "lost" || all[moved].Status != "running" || all[moved].NodeName == away.Name {
			return fmt.Errorf("the instances are %+v and %+v", all[lost], all[moved])
		}
		return nil
	})
	if r := leader.CLI("logs", "-o", "table", lost); r.Code == 0 || !strings.Contains(r.Stderr, "its node "+away.Name+" was lost") {
		t.Errorf("exit code %d, stderr %q", r.Code, r.Stderr)
	}
	r := leader.CLI("logs", "-o", "table", moved)
	if r.Stdout != "hello\n" || !strings.Contains(r.Stderr, "without its earlier output") {
		t.Errorf("the moved instance has %q, %q", r.Stdout, r.Stderr)
	}
	away.Continue()
	rig.Wait(t, "the output to return", 30*time.Second, func() error {
		r := leader.CLI("logs", "-o", "table", lost)
		if r.Stdout != "hello\n" || !strings.Contains(r.Stderr, "node "+away.Name+" still has this output") {
			return fmt.Errorf("exit code %d, %q, %q", r.Code, r.Stdout, r.Stderr)
		}
		return nil
	})
}

// Output must not write to the clipboard, change the window title or hide lines in the reader's
// terminal.
func TestTerminalLogsKeepOnlyColorSequences(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	const hostile = "\x1b]52;c;cm0gLXJm\x07\x1b]0;title\x07\x1b[2J\x1b[1;1H\x1b[32mgreen \u009b2J \x9b2J"
	id := n.Run("--name", "hostile", "--env", "TEXT="+strings.ToValidUTF8(hostile, ""), actor(t), "--", "env", "TEXT",
		"forever")[0].InstanceID
	rig.Wait(t, "the output", 10*time.Second, func() error { return rig.Want("lines", len(n.Logs(id)), 1) })
	if got, want := plainLogs(t, n, id), "TEXT="+strings.ToValidUTF8(hostile, "")+"\n"; got != want {
		t.Errorf("a pipe gets %q, want %q", got, want)
	}

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for _, format := range []string{"table", "json"} {
		cmd := n.Command(ctx, "logs", "-o", format, id)
		cmd.Env = append(os.Environ(), "TERM=xterm-256color", "NO_COLOR=")
		cmd.SysProcAttr = nil // the terminal needs a session of its own
		got := onTerminal(t, cmd)
		rest := regexp.MustCompile(`\x1b\[\d*m`).ReplaceAllString(got, "")
		if regexp.MustCompile(`[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x{9f}]`).MatchString(rest) {
			t.Errorf("with -o %s, a terminal gets %q", format, got)
		}
		if !strings.Contains(got, "green") {
			t.Errorf("with -o %s, a terminal gets %q, want it to contain green", format, got)
		}
	}
}

// onTerminal returns everything that a program writes to its terminal.
func onTerminal(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	terminal, err := pty.Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	var got bytes.Buffer
	_, _ = io.Copy(&got, terminal) // on Linux, the end of the output is an error
	if err := cmd.Wait(); err != nil {
		t.Errorf("%v: %s", err, got.String())
	}
	return got.String()
}
