package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	notifySocket = "@notify"
	startTimeout = 90 * time.Second // systemd's default
)

// state is what systemctl shows.
type state struct {
	pid    atomic.Int64
	active atomic.Bool
	readys atomic.Int64 // stands in for the time of the last one
}

// service represents the unit from a start to its stop, including restarts after failures.
type service struct {
	*state
	unit           unit
	wanted         context.Context // ends when the service should stop
	settled        context.Context // ends when the first process is ready, or has exited
	cancel, settle func()
	stopped        chan struct{}
}

// replace starts a service as soon as the old one has stopped.
func replace(old *service, u unit, shown *state) *service {
	s := &service{state: shown, unit: u, stopped: make(chan struct{})}
	s.wanted, s.cancel = context.WithCancel(context.Background())
	s.settled, s.settle = context.WithCancel(s.wanted)
	go func() {
		defer close(s.stopped)
		defer s.cancel()
		old.stop()
		for s.wanted.Err() == nil && u.restartsAfter(s.run()) {
			s.settle()
			select {
			case <-time.After(u.duration("RestartSec")):
			case <-s.wanted.Done():
			}
		}
	}()
	return s
}

func (s *service) stop() {
	if s != nil {
		s.cancel()
		<-s.stopped
	}
}

// run runs one process, and returns an error if it fails.
func (s *service) run() error {
	out, err := os.OpenFile(journal, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	check(err)
	defer out.Close()
	conn, err := net.ListenPacket("unixgram", notifySocket)
	check(err)
	defer conn.Close()
	cmd := s.unit.command()
	cmd.Stdout, cmd.Stderr = out, out
	check(cmd.Start())
	s.pid.Store(int64(cmd.Process.Pid))
	defer s.pid.Store(0)
	defer s.active.Store(false)
	exited := make(chan error)
	go func() { exited <- cmd.Wait() }()

	notes, stop := receive(conn), s.wanted.Done()
	deadline := time.Now().Add(startTimeout) // of the start, the watchdog or the stop
	for {
		select {
		case note := <-notes:
			var micros int64
			switch _, err := fmt.Sscanf(note, "EXTEND_TIMEOUT_USEC=%d", &micros); {
			case err == nil:
				deadline = time.Now().Add(max(time.Until(deadline), time.Duration(micros)*time.Microsecond))
			case note == "READY=1" && stop != nil, note == "WATCHDOG=1" && s.active.Load():
				if !s.active.Swap(true) {
					s.readys.Add(1)
				}
				s.settle()
				deadline = time.Now().Add(s.unit.duration("WatchdogSec"))
			}
		case <-stop:
			s.active.Store(false)
			stop, deadline = nil, time.Now().Add(s.unit.duration("TimeoutStopSec"))
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM)
		case <-time.After(time.Until(deadline)):
			deadline = time.Now().Add(time.Second)
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		case err := <-exited:
			fmt.Fprintf(out, "%s: main process exited: %s\n", unitName, cmd.ProcessState)
			return err
		}
	}
}

// receive returns the lines that the service sends.
func receive(conn net.PacketConn) <-chan string {
	notes := make(chan string, 64)
	go func() {
		for buf := make([]byte, 4096); ; {
			n, _, err := conn.ReadFrom(buf)
			if err != nil {
				return
			}
			for line := range strings.SplitSeq(string(buf[:n]), "\n") {
				notes <- line
			}
		}
	}()
	return notes
}
