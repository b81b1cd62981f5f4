package hosts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/ssh"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Fleet holds the hosts of one command.
type Fleet struct {
	c          *client.Client // for its flags and output; it has not dialed
	readHidden func(context.Context) (string, error)
	login      *destination.Session // the last one, or nil
	password   string               // the last one that was typed for sudo
	hosts      []*host

	printing sync.Mutex
}

// Run runs [Up], [Upgrade] or [Remove], and then removes its temporary files from the hosts.
// readHidden reads a password from the terminal.
func Run(
	ctx context.Context, c *client.Client, readHidden func(context.Context) (string, error), do func(context.Context, *Fleet) error,
) (err error) {
	f := &Fleet{c: c, readHidden: readHidden}
	if f.login, err = destination.ReadSession(); err != nil {
		return err
	}
	err = do(ctx, f)
	f.close(ctx)
	if ctx.Err() != nil {
		c.IO.Remark("interrupted; run the command again to continue")
		return ctx.Err()
	}
	if err == nil {
		return nil
	}
	text := err.Error()
	if last := strings.LastIndex(text, "\n"); last >= 0 && !c.IO.JSON { // the caller prints one line
		output.ErrorLines(c.IO.Err, text[:last])
		text = text[last+1:]
	}
	return rpc.Errorf(rpc.InvalidRequest, "%s", text)
}

// unchanged is the error of a failed check.
func unchanged(err error) error { return fmt.Errorf("%w\nnothing was changed", err) }

// connect adds hosts, one at a time because ssh and sudo may ask questions.
func (f *Fleet) connect(ctx context.Context, targets []string) error {
	var errs []error
	for _, target := range targets {
		if err := f.add(ctx, target); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", target, err))
		}
	}
	return errors.Join(errs...)
}

// connectKnown adds the hosts of the last login. Some may have died or been removed since.
func (f *Fleet) connectKnown(ctx context.Context) {
	for _, known := range f.login.SSH {
		if slices.Contains(f.c.Args().Slice(), known.Target) {
			continue
		}
		if err := f.add(ctx, known.Target); err != nil && ctx.Err() == nil {
			f.c.IO.Remark("continuing without %s: %s", known.Target, err)
		}
	}
}

func (f *Fleet) add(ctx context.Context, target string) error {
	shell, err := ssh.Open(ctx, target, func(attempt int) (string, error) { return f.askPassword(ctx, target, attempt) })
	if err != nil {
		return err
	}
	h := &host{target: target, shell: shell}
	err = h.survey(ctx)
	if same := find(f.hosts, func(other *host) bool { return other.machine == h.machine }); same != nil {
		err = fmt.Errorf("it is the same host as %s; name each host once", same.target)
	}
	if err != nil {
		shell.Close()
		return err
	}
	f.hosts = append(f.hosts, h)
	f.say(h, "linux/%s, %s of memory, %s of free disk", h.arch, output.Size(h.memory), output.Size(h.disk))
	return nil
}

// askPassword returns a password for sudo. A host gets that of another only if the user says so.
func (f *Fleet) askPassword(ctx context.Context, target string, attempt int) (string, error) {
	switch forAll := os.Getenv(flags.EnvName("sudo-password")); {
	case attempt == 0 && forAll != "":
		return forAll, nil
	case attempt > 2 || attempt > 0 && !f.c.IO.Interactive():
		return "", errors.New("sudo has rejected the password")
	case !f.c.IO.Interactive():
		return "", fmt.Errorf("sudo needs a password; run the command in a terminal, or set %s", flags.EnvName("sudo-password"))
	}
	hint := ""
	if attempt == 0 && f.password != "" {
		hint = " (Enter for the same)"
	}
	fmt.Fprintf(f.c.IO.Err, "Password for sudo on %s%s: ", target, hint)
	typed, err := f.readHidden(ctx)
	f.password = cmp.Or(typed, f.password)
	fmt.Fprintln(f.c.IO.Err)
	return f.password, err
}

// confirm asks the user. Ctrl-C can't end a read from the terminal, so it ends the wait for it.
func (f *Fleet) confirm(ctx context.Context, what string) error {
	answer := make(chan error, 1)
	go func() { answer <- f.c.Confirm(what) }()
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// allow is like confirm, for something that the plan would break. With --plan, it only says so.
func (f *Fleet) allow(ctx context.Context, what string) error {
	if !f.c.Bool("plan") {
		return f.confirm(ctx, what)
	}
	f.c.IO.Remark("this would %s", what)
	return nil
}

// drop disconnects from the hosts that the command leaves alone.
func (f *Fleet) drop(unwanted func(*host) bool) {
	dropped := filter(f.hosts, unwanted)
	for _, h := range dropped {
		f.say(h, "skipped: it runs no node of the cluster")
		h.shell.Close()
	}
	f.hosts = slices.DeleteFunc(f.hosts, func(h *host) bool { return slices.Contains(dropped, h) })
}

func (f *Fleet) close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 20*time.Second)
	defer cancel()
	err := each(f.hosts, func(h *host) (err error) {
		defer h.shell.Close()
		if h.staged {
			_, err = h.shell.Output(ctx, `rm -rf "$1"`, stageDir)
		}
		return err
	})
	if err != nil {
		f.c.IO.Remark("could not remove %s from %s", stageDir, err)
	}
}

// say prints the progress of a host.
func (f *Fleet) say(h *host, format string, args ...any) {
	f.printing.Lock()
	defer f.printing.Unlock()
	if !f.c.IO.JSON {
		fmt.Fprintf(f.c.IO.Err, "%s: %s\n", h.target, output.Clean(fmt.Sprintf(format, args...)))
	}
}

// step says what a command does on a host.
type step struct {
	Host    string `json:"host"`
	Node    string `json:"node"`
	Address string `json:"address"`
	Action  string `json:"action"`
}

// announce prints the plan as a table, and returns it for output in JSON.
func (f *Fleet) announce(action func(*host) string) (steps []step, err error) {
	var rows [][]string
	for _, h := range f.hosts {
		s := step{h.target, h.name, h.addr.String(), action(h)}
		steps, rows = append(steps, s), append(rows, []string{s.Host, s.Node, s.Address, s.Action})
	}
	if f.c.IO.JSON {
		return steps, nil
	}
	columns := []output.Column{{Heading: "HOST"}, {Heading: "NODE"}, {Heading: "ADDRESS"}, {Heading: "PLAN"}}
	return steps, output.Table(f.c.IO.Out, columns, rows)
}

// each calls do for all hosts at once. The error has a line for each host that failed.
func each(hosts []*host, do func(*host) error) error {
	errs := make([]error, len(hosts))
	var running sync.WaitGroup
	for i, h := range hosts {
		running.Go(func() { errs[i] = h.failed(do(h)) })
	}
	running.Wait()
	return errors.Join(errs...)
}

// failed adds the host to an error, which may be nil.
func (h *host) failed(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", h.target, err)
}

func filter(hosts []*host, keep func(*host) bool) []*host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h *host) bool { return !keep(h) })
}

// find returns the first host that matches, or nil.
func find(hosts []*host, matches func(*host) bool) *host {
	if i := slices.IndexFunc(hosts, matches); i >= 0 {
		return hosts[i]
	}
	return nil
}
