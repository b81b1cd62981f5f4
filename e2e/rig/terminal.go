package rig

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"charm.land/cvt"
	"github.com/charmbracelet/x/ansi"
	"golang.org/x/sys/unix"
)

// screenDeadline limits how long to wait for the screen to change. It allows for a busy machine.
const screenDeadline = 30 * time.Second

// Terminal is an emulated terminal that runs a program.
type Terminal struct {
	t      T
	keys   *os.File
	exited chan struct{}
	code   int // after exited

	// mu guards what is on the screen.
	mu     sync.Mutex
	screen *cvt.Emulator
}

// OnTerminal starts a program in a terminal. The program ends with the test.
func OnTerminal(t T, columns, rows int, cmd *exec.Cmd) *Terminal {
	t.Helper()
	if cmd.Env == nil {
		cmd.Env = os.Environ()
	}
	cmd.Env = append(cmd.Env, "TERM=xterm-256color", "NO_COLOR=", "CLICOLOR_FORCE=")
	keys, err := startOnTerminal(cmd, &unix.Winsize{Row: uint16(rows), Col: uint16(columns)})
	if err != nil {
		t.Fatalf("start %s on a terminal: %v", cmd.Path, err)
	}
	x := &Terminal{t: t, keys: keys, exited: make(chan struct{}), screen: cvt.NewEmulator(columns, rows)}
	answered := make(chan struct{})
	go func() { // answer terminal queries
		defer close(answered)
		_, _ = io.Copy(keys, x.screen)
	}()
	go func() {
		defer close(x.exited)
		_, _ = io.Copy(x, keys) // the end of the output is an error
		_ = cmd.Wait()          // see Exited for the exit code
		x.code = cmd.ProcessState.ExitCode()
	}()
	t.Cleanup(func() {
		// Under nohup, a shell's children outlast the hangup, and keep the terminal open.
		_ = unix.Kill(-cmd.Process.Pid, unix.SIGKILL) // they may have exited
		<-x.exited
		if pipe, ok := x.screen.InputPipe().(io.Closer); ok {
			_ = pipe.Close()
		}
		<-answered
		_ = keys.Close()
	})
	return x
}

// startOnTerminal starts a command in a session of its own, and returns the terminal's other end.
func startOnTerminal(cmd *exec.Cmd, size *unix.Winsize) (*os.File, error) {
	keys, line, err := openTerminal()
	if err != nil {
		return nil, err
	}
	defer line.Close()
	cmd.Stdin = cmp.Or[io.Reader](cmd.Stdin, line)
	cmd.Stdout, cmd.Stderr = cmp.Or[io.Writer](cmd.Stdout, line), cmp.Or[io.Writer](cmd.Stderr, line)
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, &syscall.SysProcAttr{})
	cmd.SysProcAttr.Setsid, cmd.SysProcAttr.Setctty = true, true
	if err = unix.IoctlSetWinsize(int(line.Fd()), unix.TIOCSWINSZ, size); err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, errors.Join(err, keys.Close())
	}
	return keys, nil
}

// Write processes output of the program.
func (x *Terminal) Write(p []byte) (int, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.screen.Write(p)
}

// Type sends keystrokes to the program.
func (x *Terminal) Type(keys string) {
	x.t.Helper()
	if _, err := io.WriteString(x.keys, keys); err != nil {
		x.t.Fatalf("type %q: %v\n%s", keys, err, x.Screen())
	}
}

// Screen returns the text on the screen, without trailing spaces.
func (x *Terminal) Screen() string {
	x.mu.Lock()
	text := ansi.Strip(x.screen.Render())
	x.mu.Unlock()
	lines := strings.Split(strings.ReplaceAll(text, "\r", ""), "\n")
	for n := range lines {
		lines[n] = strings.TrimRight(lines[n], " ")
	}
	return strings.TrimRight(strings.Join(lines, "\n"), "\n")
}

// Shows waits until the screen contains text.
func (x *Terminal) Shows(text string) {
	x.t.Helper()
	x.Until("the screen to show "+text, func(screen string) bool { return strings.Contains(screen, text) })
}

// Until waits until holds returns true for the screen's text.
func (x *Terminal) Until(what string, holds func(screen string) bool) {
	x.t.Helper()
	Wait(x.t, what, screenDeadline, func() error {
		if screen := x.Screen(); !holds(screen) {
			return fmt.Errorf("the screen shows\n%s", screen)
		}
		return nil
	})
}

// Exited waits until the program has exited and returns its exit code.
func (x *Terminal) Exited() int {
	x.t.Helper()
	select {
	case <-x.exited:
		return x.code
	case <-time.After(screenDeadline):
		x.t.Fatalf("the program is still running after %s; the screen shows\n%s", screenDeadline, x.Screen())
		return 0
	}
}
