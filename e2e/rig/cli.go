package rig

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// commandDeadline is when a command that hangs is killed.
const commandDeadline = 3 * time.Minute

// Result is the outcome of a command.
type Result struct {
	Stdout string
	Stderr string
	Code   int
}

// Err returns nil for exit code 0. Otherwise it returns the *Error that the command printed, or a
// generic error.
func (r Result) Err() error {
	if r.Code == 0 {
		return nil
	}
	if e := r.Reported(); e != nil {
		return e
	}
	return fmt.Errorf("exit code %d: %s", r.Code, r.Stderr)
}

// Reported returns the JSON error that the command printed, or nil.
func (r Result) Reported() *Error {
	// Diagnostics may precede the error.
	i := strings.Index(r.Stderr, "{")
	if i < 0 {
		return nil
	}
	e := &Error{}
	if err := json.Unmarshal([]byte(r.Stderr[i:]), e); err == nil && e.Code != "" {
		return e
	}
	return nil
}

// Error returns the message and the code.
func (e *Error) Error() string { return e.Message + " (" + e.Code + ")" }

// CLI runs a command against this node with -o json.
func (n *Node) CLI(args ...string) Result {
	n.t.Helper()
	return n.run(args, func(ctx context.Context) *exec.Cmd { return n.Command(ctx, args...) })
}

// CLIAs is like CLI, but as a user with a token, through the node's port.
func (n *Node) CLIAs(token string, args ...string) Result {
	n.t.Helper()
	return n.run(args, func(ctx context.Context) *exec.Cmd {
		return n.commandTo(ctx, args, "--addr", n.RPC(), "--token", token)
	})
}

func (n *Node) run(args []string, command func(context.Context) *exec.Cmd) Result {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), commandDeadline)
	defer cancel()
	cmd := command(ctx)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		n.t.Fatalf("%v: %v", args, err)
	}
	if ctx.Err() != nil {
		n.t.Fatalf("%v ran longer than %s\nstdout: %s\nstderr: %s", args, commandDeadline, stdout.String(), stderr.String())
	}
	return Result{Stdout: stdout.String(), Stderr: stderr.String(), Code: cmd.ProcessState.ExitCode()}
}

// Command returns a command against this node with -o json, without starting it.
func (n *Node) Command(ctx context.Context, args ...string) *exec.Cmd {
	return n.commandTo(ctx, args, "--addr", n.Addr())
}

func (n *Node) commandTo(ctx context.Context, args []string, flags ...string) *exec.Cmd {
	i := commandLength(args)
	words := slices.Concat(args[:i], flags, []string{"-o", "json"}, args[i:])
	return n.command(ctx, n.installed().Client, words)
}

// commandLength returns how many words make up the command's name. Flags come after them.
func commandLength(args []string) int {
	groups := []string{"app", "backup", "node", "module", "operator", "raft", "snapshot", "capability", "provider", "queue", "token"}
	n := 1
	for n < len(args) && n < 3 && slices.Contains(groups, args[n-1]) {
		n++
	}
	return n
}

// JSON runs a command that must succeed, and decodes its output.
func (n *Node) JSON(into any, args ...string) {
	n.t.Helper()
	if err := n.TryJSON(into, args...); err != nil {
		n.t.Fatal(err)
	}
}

// TryJSON runs a command and decodes its output.
func (n *Node) TryJSON(into any, args ...string) error {
	n.t.Helper()
	r := n.CLI(args...)
	if err := r.Err(); err != nil {
		return fmt.Errorf("%s: %w", strings.Join(args, " "), err)
	}
	if err := json.Unmarshal([]byte(r.Stdout), into); err != nil {
		return fmt.Errorf("decode the output of %s: %w\n%s", strings.Join(args, " "), err, r.Stdout)
	}
	return nil
}

// Run starts instances with `wasmatrix run`.
func (n *Node) Run(args ...string) []Instance {
	n.t.Helper()
	started, err := n.TryRun(args...)
	if err != nil {
		n.t.Fatal(err)
	}
	return started
}

// TryRun is like Run, but returns errors instead of failing the test.
func (n *Node) TryRun(args ...string) ([]Instance, error) {
	n.t.Helper()
	var started []Instance
	err := n.TryJSON(&started, append([]string{"run"}, args...)...)
	return started, err
}

// PS lists instances like `wasmatrix ps`.
func (n *Node) PS(args ...string) []Instance {
	n.t.Helper()
	listed, err := n.TryPS(args...)
	if err != nil {
		n.t.Fatal(err)
	}
	return listed
}

// TryPS is like PS, but returns errors instead of failing the test.
func (n *Node) TryPS(args ...string) ([]Instance, error) {
	n.t.Helper()
	var listed []Instance
	err := n.ask(&listed, queryInstances(args), "", append([]string{"ps"}, args...)...)
	return listed, err
}

// Inspect returns an instance.
func (n *Node) Inspect(ref string) Instance {
	n.t.Helper()
	var i Instance
	if err := n.ask(&i, queryInstance(ref), "", "inspect", ref); err != nil {
		n.t.Fatal(err)
	}
	return i
}

// Members returns the nodes by name.
func (n *Node) Members() map[string]Member {
	n.t.Helper()
	members, err := n.TryMembers()
	if err != nil {
		n.t.Fatal(err)
	}
	return members
}

// TryMembers is like Members, but returns errors instead of failing the test.
func (n *Node) TryMembers() (map[string]Member, error) {
	n.t.Helper()
	var list []Member
	if err := n.ask(&list, queryMembers, "", "members"); err != nil {
		return nil, err
	}
	members := make(map[string]Member, len(list))
	for _, m := range list {
		if _, twice := members[m.Name]; twice {
			return nil, fmt.Errorf("members lists %s twice", m.Name)
		}
		members[m.Name] = m
	}
	return members, nil
}

// Status returns an overview of the cluster.
func (n *Node) Status() Status {
	n.t.Helper()
	var status Status
	Wait(n.t, "the status of a leader", 30*time.Second, func() (err error) { // a busy machine causes elections
		status, err = n.TryStatus()
		return err
	})
	return status
}

// TryStatus is like Status, but returns errors instead of failing the test. It doesn't wait for a
// leader.
func (n *Node) TryStatus() (Status, error) {
	n.t.Helper()
	var status Status
	err := n.ask(&status, queryStatus, "2s", "status")
	return status, err
}

// Events returns the recorded events.
func (n *Node) Events() []Event {
	n.t.Helper()
	var events []Event
	n.JSON(&events, "events")
	return events
}

// Logs returns the output of instances.
func (n *Node) Logs(args ...string) []LogEntry {
	n.t.Helper()
	var entries []LogEntry
	n.JSON(&entries, append([]string{"logs"}, args...)...)
	return entries
}

// LogEntry is a line of an instance's output.
type LogEntry struct {
	InstanceID string    `json:"instance_id"`
	Time       time.Time `json:"time"`
	Stream     string    `json:"stream"`
	Line       string    `json:"line"`
}
