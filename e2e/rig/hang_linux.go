package rig

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// errTrace is returned if strace could not attach to the process.
var errTrace = errors.New("strace")

// detachWithin is how long strace may take to detach before it is killed, which also frees the
// process. It hangs if the main thread of a child has just ended, like that of a compiler.
const detachWithin = time.Second

// BadDisk is a disk that hangs or fails, as seen by one process.
type BadDisk struct {
	cancel context.CancelFunc
	ended  chan struct{}
}

// HangDisk makes the node's fsync and fdatasync calls hang. It attaches strace, which delays these
// system calls for longer than any test.
func (n *Node) HangDisk() (*BadDisk, error) {
	n.t.Helper()
	disk, err := hangDisk(n.t, n.PID())
	if err == nil {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.detach = disk.Repair
	}
	return disk, err
}

// LockDisk makes the node's disk read-only, as the kernel does after an error of the file system.
func (n *Node) LockDisk() (*BadDisk, error) {
	n.t.Helper()
	return spoilDisk(n.t, n.PID(), "pwrite64,ftruncate,fdatasync,fsync", "error=EROFS")
}

// WaitsForDisk reports whether a thread of the node is in an fsync or fdatasync call.
func (n *Node) WaitsForDisk() bool {
	all, _ := ofThreads(n.PID(), "syscall") // an error means that the process has exited
	return slices.ContainsFunc(all, func(call string) bool {
		number, _, _ := strings.Cut(call, " ")
		return number == strconv.Itoa(syscall.SYS_FDATASYNC) || number == strconv.Itoa(syscall.SYS_FSYNC)
	})
}

// CanSpoilDisks returns an error if HangDisk and LockDisk don't work here.
func CanSpoilDisks(t T) error {
	t.Helper()
	if _, err := exec.LookPath("strace"); err != nil {
		return fmt.Errorf("simulating a bad disk needs strace: %w", err)
	}
	return onTrial(t, func(pid int) error {
		disk, err := hangDisk(t, pid)
		switch {
		case err == nil:
			disk.Repair()
		case strings.Contains(err.Error(), "ptrace"):
			return fmt.Errorf("simulating a bad disk needs permission to trace processes: %w", err)
		default:
			t.Fatal(err)
		}
		return nil
	})
}

// onTrial calls try with an idle process.
func onTrial(t T, try func(pid int) error) error {
	t.Helper()
	trial := exec.Command("sleep", "60")
	trial.SysProcAttr = attributes()
	if err := trial.Start(); err != nil {
		t.Fatal(err)
	}
	tried := try(trial.Process.Pid)
	if err := trial.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = trial.Wait() // it was killed
	return tried
}

func hangDisk(t T, pid int) (*BadDisk, error) {
	t.Helper()
	return spoilDisk(t, pid, "fdatasync,fsync", "delay_enter="+fmt.Sprint((time.Hour).Microseconds()))
}

// spoilDisk changes the outcome of these system calls.
func spoilDisk(t T, pid int, calls, outcome string) (*BadDisk, error) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, "strace", "-f", "-qq", "-o", os.DevNull, "-p", strconv.Itoa(pid),
		"-e", "trace="+calls, "-e", "inject="+calls+":"+outcome)
	// strace detaches on SIGTERM, and the delayed calls continue.
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = detachWithin
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	if err := cmd.Start(); err != nil {
		cancel()
		return nil, fmt.Errorf("%w: %w", errTrace, err)
	}
	d := &BadDisk{cancel: cancel, ended: make(chan struct{})}
	go func() {
		defer close(d.ended)
		_ = cmd.Wait() // stderr has the error
	}()
	t.Cleanup(d.Repair)
	var failed error
	Wait(t, fmt.Sprintf("strace to attach to process %d", pid), 10*time.Second, func() error {
		select {
		case <-d.ended:
			failed = fmt.Errorf("%w: %s", errTrace, bytes.TrimSpace(stderr.Bytes()))
			return nil
		default:
			return traced(pid, cmd.Process.Pid)
		}
	})
	return d, failed
}

// Repair makes the disk work again. It may be called after the process has exited.
func (d *BadDisk) Repair() {
	d.cancel()
	<-d.ended
}

// traced returns an error unless tracer has attached to every thread of a process.
func traced(pid, tracer int) error {
	all, err := ofThreads(pid, "status")
	if err != nil {
		return err
	}
	for _, status := range all {
		if !strings.Contains(status, fmt.Sprintf("\nTracerPid:\t%d\n", tracer)) {
			return fmt.Errorf("a thread of process %d is not traced yet", pid)
		}
	}
	return nil
}
