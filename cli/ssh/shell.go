package ssh

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const (
	// mark precedes a script and its output. A password may come before the script, and a login
	// shell may print anything before the output.
	mark = "wasmatrix-script-begins"
	// reader runs a script from standard input, and leaves the rest of the input to that script. It
	// means the same to sh, fish and csh.
	reader = `sh -c 'while read -r m s; do if test "$m" = ` + mark + `; then eval "$(printf %b "$s")"; exit; fi; done'`
	// prelude begins each script. Some systems' sudo leaves /usr/local out of the path.
	prelude = "set -eu; umask 022; cd /; export LC_ALL=C PATH=\"$PATH:/usr/local/bin:/usr/sbin:/sbin\"\n" +
		"echo " + mark + "; echo " + mark + " >&2\n"
	// askingSudo reads the password from standard input each time.
	askingSudo = "sudo -k -S -p '' "
	// ownFailure is the exit code of ssh for its own errors.
	ownFailure = 255
)

// Shell runs scripts on one host. They share a connection, so that the user authenticates once and
// firewalls that count connections stay open. Scripts may run concurrently.
type Shell struct {
	target   string
	dir      string // for the socket of the connection
	sudo     string // the prefix of the command line
	password string // with its line break
}

// Open connects to a host, and becomes root there. If sudo needs a password, Open calls ask, and
// again with the number of the attempt while the password is wrong.
func Open(ctx context.Context, target string, ask func(attempt int) (string, error)) (*Shell, error) {
	dir, err := os.MkdirTemp("/tmp", "wasmatrix-ssh-") // $TMPDIR of macOS is too long for a socket
	if err != nil {
		return nil, err
	}
	s := &Shell{target: target, dir: dir}
	if err := s.becomeRoot(ctx, ask); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Shell) becomeRoot(ctx context.Context, ask func(int) (string, error)) error {
	said, err := s.Output(ctx, `if [ "$(id -u)" = 0 ]; then echo root; else sudo -n -k sh -c 'echo sudo' 2>&1 || true; fi`)
	switch {
	case err != nil || said == "root":
		return err
	case strings.HasSuffix("\n"+said, "\nsudo"):
		s.sudo = "sudo -n "
		return nil
	}
	for attempt := 0; strings.Contains(said, "password") || strings.Contains(said, "uthentication"); attempt++ {
		password, err := ask(attempt)
		if err != nil {
			return err
		}
		if err = s.Run(ctx, strings.NewReader(password+"\n"), io.Discard, askingSudo+"sh -c true"); err == nil {
			s.sudo, s.password = askingSudo, password+"\n"
			return nil
		}
		said = err.Error()
	}
	return fmt.Errorf("can't become root: %s; connect as root, or as a user who may run sudo without a terminal", said)
}

// Output runs a script, and returns its output without surrounding space.
func (s *Shell) Output(ctx context.Context, script string, args ...string) (string, error) {
	var out strings.Builder
	err := s.Run(ctx, strings.NewReader(""), &out, script, args...)
	return strings.TrimSpace(out.String()), err
}

// Run runs a script with `sh -eu`. The script gets args as $1 and so on, but no list of processes
// shows them. The error of a failed script is what it has written to standard error. If reading
// the input can block, the caller must end it afterwards.
func (s *Shell) Run(ctx context.Context, in io.Reader, out io.Writer, script string, args ...string) error {
	cmd, err := s.command(ctx, nil, s.sudo+reader)
	if err != nil {
		return err
	}
	set := []string{"set --"}
	for _, arg := range args {
		set = append(set, "'"+strings.ReplaceAll(arg, "'", `'\''`)+"'")
	}
	line := strings.NewReplacer(`\`, `\\`, "\n", `\n`).Replace(prelude + strings.Join(set, " ") + "\n" + script)
	var complaint bytes.Buffer
	stdout, stderr := &afterMark{to: out}, &afterMark{to: &complaint}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	go func() { // with cmd.Stdin, a failed script would wait for the end of its input
		defer stdin.Close()
		_, _ = io.Copy(stdin, io.MultiReader(strings.NewReader(s.password+mark+" "+line+"\n"), in)) // it may end early
	}()
	cmd.Stdout, cmd.Stderr = stdout, stderr
	cmd.WaitDelay = 30 * time.Second // the end of the output may wait for a slow disk
	err = cmd.Run()
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case stdout.err != nil:
		return stdout.err
	case !stdout.found:
		return s.refused(oneLine(string(stderr.before) + string(stdout.before)))
	case err == nil:
		return nil
	case cmd.ProcessState.ExitCode() == ownFailure:
		return errors.New("the connection of ssh was lost")
	}
	return errors.New(cmp.Or(oneLine(complaint.String()), err.Error()))
}

// refused explains why a script didn't begin.
func (s *Shell) refused(said string) error {
	args, _ := arguments(s.target) // ssh has run with them
	try := "`ssh " + strings.Replace(strings.Join(args, " "), "-- ", "", 1) + "`"
	switch {
	case strings.Contains(said, "has changed and you have requested strict checking"):
		return fmt.Errorf("its host key has changed, so it may be another machine; if you have reinstalled it, "+
			"%s shows how to remove the old key", try)
	case strings.Contains(said, "Host key verification failed"):
		return fmt.Errorf("ssh doesn't know its host key; run %s once, and compare the fingerprint", try)
	}
	return fmt.Errorf("%s; check that %s gives you a shell", cmp.Or(strings.TrimSuffix(said, "."), "ssh ran no command"), try)
}

// HostName returns the name or address that ssh connects to, or "" if it goes through a proxy.
func (s *Shell) HostName(ctx context.Context) (string, error) {
	settings, err := settingsOf(ctx, s.target)
	if err != nil {
		return "", err
	}
	name := ""
	for line := range strings.Lines(settings) {
		switch key, value, _ := strings.Cut(strings.TrimSpace(line), " "); key {
		case "hostname":
			name = value
		case "proxyjump", "proxycommand":
			return "", nil
		}
	}
	return name, nil
}

// Close ends the connection.
func (s *Shell) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if cmd, err := s.command(ctx, []string{"-O", "exit"}); err == nil {
		_ = cmd.Run() // there may be no connection, and an idle one ends by itself
	}
	_ = os.RemoveAll(s.dir) // it has at most the socket
}

// command overrides LogLevel: QUIET would hide why ssh fails, and INFO would add the banner.
func (s *Shell) command(ctx context.Context, options []string, remote ...string) (*exec.Cmd, error) {
	return Command(ctx, s.target, append(options, "-o", "LogLevel=ERROR", "-o", "ControlMaster=auto", "-o", "ControlPersist=300",
		"-o", "ControlPath="+filepath.Join(s.dir, "socket")), remote...)
}

// afterMark passes on what follows the mark.
type afterMark struct {
	to     io.Writer
	before []byte
	found  bool
	err    error // of the last write
}

func (w *afterMark) Write(p []byte) (int, error) {
	rest := p
	if !w.found {
		w.before, rest, w.found = bytes.Cut(append(w.before, p...), []byte(mark+"\n"))
	}
	if len(rest) > 0 {
		_, w.err = w.to.Write(rest)
	}
	return len(p), w.err
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }
