//go:build all

package e2e

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// watchdogEvery is the watchdog timeout passed in WATCHDOG_USEC.
const watchdogEvery = 3 * time.Second

func TestNodeNotifiesSystemdOfItsState(t *testing.T) {
	t.Parallel()
	systemd := listenAsSystemd(t)
	c := product.New(t)
	first, second := c.Node("n1"), c.Node("n2")
	second.Env = systemd.env()

	second.Start("--join", first.IP)
	// While it tries to join, it keeps extending its start timeout.
	for range 2 {
		if before := systemd.wait("EXTEND_TIMEOUT_USEC="); strings.Contains(before, "READY=1") {
			t.Fatalf("ready before it could join: %q", before)
		}
	}
	systemd.wait("STATUS=joining through " + first.IP)

	first.Start()
	systemd.wait("READY=1")
	if state := first.Members()["n2"].State; state != "alive" {
		t.Errorf("n2 is ready, but n1 lists it as %q", state)
	}
	systemd.wait("WATCHDOG=1")
	systemd.wait("STATUS=leader: n1; nodes alive: 2; instances on this node: 0")

	// A frozen process sends nothing, so the watchdog would restart it.
	second.Pause()
	if received := systemd.untilSilence(2 * watchdogEvery / 3); strings.Contains(received, "STOPPING=1") {
		t.Errorf("a frozen process sent %q", received)
	}
	second.Continue()
	systemd.wait("WATCHDOG=1")

	second.Signal(syscall.SIGTERM)
	if last := systemd.wait("STOPPING=1"); !strings.Contains(last, "EXTEND_TIMEOUT_USEC=45000000") {
		t.Errorf("leaving may take slightly over 30 s, but the node sent %q", last)
	}
	if code := second.WaitExit(40 * time.Second); code != 0 {
		t.Errorf("exit code %d", code)
	}
}

func TestNodeTellsSystemdWhyItExits(t *testing.T) {
	t.Parallel()
	systemd := listenAsSystemd(t)
	c := product.Form(t, 1)
	namesake := c.Node("other")
	namesake.Env = systemd.env()
	namesake.Start("--join", c.Get("n1").IP, "--name", "n1")
	systemd.wait(`node "n1" is already in the cluster`)
	if code := namesake.WaitExit(20 * time.Second); code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
}

// systemd is the notification socket that systemd would listen on.
type systemd struct {
	t    *testing.T
	conn *net.UnixConn
	path string
}

func listenAsSystemd(t *testing.T) *systemd {
	t.Helper()
	s := &systemd{t: t, path: filepath.Join(t.TempDir(), "notify")}
	var err error
	if s.conn, err = net.ListenUnixgram("unixgram", &net.UnixAddr{Name: s.path, Net: "unixgram"}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.conn.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// env returns the variables that systemd sets for a service.
func (s *systemd) env() []string {
	return []string{"NOTIFY_SOCKET=" + s.path, fmt.Sprintf("WATCHDOG_USEC=%d", watchdogEvery.Microseconds())}
}

// wait returns all messages up to and including the first that contains what.
func (s *systemd) wait(what string) string {
	s.t.Helper()
	received := ""
	for !strings.Contains(received, what) {
		message, err := s.next(30 * time.Second)
		if err != nil {
			s.t.Fatalf("waited for %q: %v; received %q", what, err, received)
		}
		received += message + "\n"
	}
	return received
}

// untilSilence returns all messages until none arrives for the given time.
func (s *systemd) untilSilence(length time.Duration) string {
	s.t.Helper()
	received := ""
	for {
		message, err := s.next(length)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return received
		}
		if err != nil {
			s.t.Fatal(err)
		}
		received += message + "\n"
	}
}

// untilNow discards the messages that have already arrived.
func (s *systemd) untilNow() { s.untilSilence(time.Millisecond) }

func (s *systemd) next(within time.Duration) (string, error) {
	if err := s.conn.SetReadDeadline(time.Now().Add(within)); err != nil {
		return "", err
	}
	raw := make([]byte, 4096)
	n, err := s.conn.Read(raw)
	return string(raw[:n]), err
}
