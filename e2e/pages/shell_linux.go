package pages

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

const (
	// patience limits how long a command may take. Some compile guests.
	patience = 2 * time.Minute
	// answered marks the end of a command's output.
	answered = "--- answered with "
)

// endless matches commands that don't exit by themselves.
var endless = regexp.MustCompile(`^(sudo )?wasmatrix (agent|dev|top|(logs|events) -f)|^curl -N`)

// restart ends the node of a host, as Ctrl-C does, before the host starts it with other flags.
const restart = `[ -z "$node" ] || ! kill -INT -- -$node 2>/dev/null || wait $node; `

// anID replaces the placeholder ID with the id of a running instance.
const anID = ` "$(wasmatrix ps -o json | grep -m 1 -o '[0-9a-f-]\{36\}')"`

// shell is a bash process on a host.
type shell struct {
	in      io.Writer
	answers chan string
	scratch string // directory for the output of endless commands
	started int    // number of endless commands
}

// login starts a shell on a host.
func login(t *testing.T, namespace, host, dir, bin string) *shell {
	t.Helper()
	sh := &shell{answers: make(chan string), scratch: t.TempDir()}
	cmd := exec.Command("ip", "netns", "exec", namespace, "unshare",
		"--uts", "--pid", "--fork", "--kill-child", "--mount-proc", "bash", "--noprofile", "--norc")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "XDG_CONFIG_HOME="+sh.scratch,
		"GOFLAGS=-buildvcs=false "+guest.GoFlags) // dir is not a git checkout
	out, w := io.Pipe()
	cmd.Stdout, cmd.Stderr = w, w
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	sh.in = in
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	read := make(chan struct{})
	go sh.read(out, read)
	t.Cleanup(func() {
		if err := cmd.Process.Kill(); err != nil { // this also ends all processes on the host
			t.Errorf("kill the processes on %s: %v", host, err)
		}
		_ = cmd.Wait() // it was killed
		_ = w.Close()  // never fails
		<-read
	})
	// With set -m, background commands can be interrupted. sudo may not be installed, and root
	// doesn't need it.
	setUp := `set -m; checkout=$PWD; mount -t tmpfs none /var/lib && hostname ` + host + ` && sudo() { "$@"; }`
	if out, err := sh.run(setUp); err != nil {
		t.Fatalf("log in to %s: %v\n%s", host, err, out)
	}
	return sh
}

// read sends the output of each command, including the mark, until the shell exits.
func (sh *shell) read(out io.Reader, done chan<- struct{}) {
	defer close(done)
	defer close(sh.answers)
	var output strings.Builder
	lines := bufio.NewReader(out)
	for {
		line, err := lines.ReadString('\n')
		if err != nil {
			return
		}
		output.WriteString(line)
		if strings.Contains(line, answered) {
			sh.answers <- output.String()
			output.Reset()
		}
	}
}

// follow runs a command from a page, checks its output and returns it.
func (sh *shell) follow(t *testing.T, s step) (output string, err error) {
	t.Helper()
	command := strings.Replace(s.command, " ID", anID, 1)
	if endless.MatchString(command) {
		return sh.runUntilOutput(t, command, s)
	}
	output, err = sh.run(command)
	if err == nil {
		if missing := s.missing(output); missing != "" {
			err = fmt.Errorf("missing in the output: %s", missing)
		}
	}
	return output, err
}

// run runs a command and returns its output.
func (sh *shell) run(command string) (output string, err error) {
	if _, err := io.WriteString(sh.in, command+"\necho \""+answered+"$?\"\n"); err != nil {
		return "", err
	}
	select {
	case answer, ok := <-sh.answers:
		if !ok {
			return "", io.ErrUnexpectedEOF
		}
		output, code, _ := strings.Cut(answer, answered)
		if code = strings.TrimSpace(code); code != "0" {
			return output, fmt.Errorf("exit code %s", code)
		}
		return output, nil
	case <-time.After(patience):
		return "", fmt.Errorf("still running after %s", patience)
	}
}

// runUntilOutput runs an endless command until it has printed the expected lines. It fails if the
// command exits before that.
func (sh *shell) runUntilOutput(t *testing.T, command string, s step) (output string, err error) {
	t.Helper()
	file := filepath.Join(sh.scratch, fmt.Sprint(sh.started))
	sh.started++
	before, after := "", ""
	if strings.Contains(command, " agent ") {
		before, after = restart, " node=$!"
		if len(s.output) == 0 {
			s.output = []string{"msg=ready"}
		}
	}
	if output, err := sh.run(before + "{ " + command + "\n} >" + file + " 2>&1 &" + after); err != nil {
		return output, err
	}
	missing := "anything"
	rig.Wait(t, fmt.Sprintf("the expected output of %q", s.command), patience, func() error {
		raw, err := os.ReadFile(file)
		if output = string(raw); output != "" {
			missing = s.missing(output)
		}
		if _, ended := sh.run("kill -0 -- -$!"); ended != nil {
			t.Fatalf("%s exited: %s", s.command, output)
		}
		if err == nil && missing != "" {
			err = fmt.Errorf("missing in the output: %s", missing)
		}
		return err
	})
	if strings.Contains(command, " agent ") {
		t.Cleanup(func() {
			if log, err := os.ReadFile(file); t.Failed() {
				t.Logf("the rest of the log of %s (%v):\n%s", s.command, err, strings.TrimPrefix(string(log), output))
			}
		})
		return output, nil
	}
	_, err = sh.run("kill -INT -- -$! && { wait $!; s=$?; [ $s -eq 0 ] || [ $s -gt 128 ]; } 2>/dev/null")
	return output, err
}
