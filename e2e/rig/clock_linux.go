package rig

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// CanStepClocks returns an error if the clock of a single process can't be stepped here.
func CanStepClocks(t T) error {
	t.Helper()
	return onTrial(t, func(pid int) error {
		// A process that has just started gets its vDSO a moment later.
		if err := Poll(5*time.Second, func() error { _, err := vdsoOf(pid); return err }); err != nil {
			return err
		}
		return errors.Join(stepClock(t, pid, time.Hour), stepClock(t, pid, 0))
	})
}

// StepClock shifts the wall clock of the node's process by whole seconds. An offset of 0 restores
// it, and so does a restart. The monotonic clock is not affected, as if an operator had set the
// date.
//
// Programs get the time from the vDSO, code that the kernel maps into each process. StepClock
// overwrites that code in the node's memory.
func (n *Node) StepClock(by time.Duration) error {
	n.t.Helper()
	if err := stepClock(n.t, n.PID(), by); err != nil {
		return fmt.Errorf("step the clock of %s by %s: %w", n.Name, by, err)
	}
	return nil
}

func stepClock(t T, pid int, by time.Duration) error {
	t.Helper()
	own, err := vdsoOf(os.Getpid()) // the same as in every process
	if err != nil {
		return err
	}
	start, code, err := clockGettime(own.image)
	if err != nil {
		return err
	}
	if by != 0 {
		stub, err := steppedClock(by)
		if err != nil {
			return err
		}
		if len(stub) > len(code) {
			return fmt.Errorf("clock_gettime has %d bytes, but the replacement needs %d", len(code), len(stub))
		}
		code = stub
	}
	target, err := vdsoOf(pid)
	if err != nil {
		return err
	}
	from := target.at + start // the function calls others, so no thread may be anywhere in the vDSO
	return whileStopped(t, pid, target.at, target.at+uint64(len(target.image)), func() error {
		memory, err := os.OpenFile(procFile(pid, "mem"), os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = memory.WriteAt(code, int64(from))
		return errors.Join(err, memory.Close())
	})
}

// steppedClock returns machine code for a clock_gettime that adds an offset to the wall clock.
func steppedClock(by time.Duration) ([]byte, error) {
	if runtime.GOARCH != "amd64" {
		return nil, fmt.Errorf("stepping the clock is not supported on %s", runtime.GOARCH)
	}
	seconds := binary.LittleEndian.AppendUint64(nil, uint64(by/time.Second))
	return bytes.Join([][]byte{
		{0xb8, syscall.SYS_CLOCK_GETTIME, 0, 0, 0}, // mov eax, SYS_clock_gettime
		{0x0f, 0x05},       // syscall
		{0x85, 0xff},       // test edi, edi: CLOCK_REALTIME is 0
		{0x75, 13},         // jne to the ret
		{0x48, 0xb9},       // mov rcx, seconds
		seconds,            //
		{0x48, 0x01, 0x0e}, // add [rsi], rcx
		{0xc3},             // ret
	}, nil), nil
}

// vdso is the vDSO of a process and its address.
type vdso struct {
	at    uint64
	image []byte
}

func vdsoOf(pid int) (vdso, error) {
	maps, err := os.ReadFile(procFile(pid, "maps"))
	if err != nil {
		return vdso{}, err
	}
	for line := range strings.Lines(string(maps)) {
		if !strings.HasSuffix(strings.TrimSpace(line), "[vdso]") {
			continue
		}
		var from, to uint64
		if _, err := fmt.Sscanf(line, "%x-%x", &from, &to); err != nil {
			return vdso{}, fmt.Errorf("parse %q in the maps of process %d: %w", line, pid, err)
		}
		memory, err := os.Open(procFile(pid, "mem"))
		if err != nil {
			return vdso{}, err
		}
		v := vdso{from, make([]byte, to-from)}
		_, err = memory.ReadAt(v.image, int64(from))
		return v, errors.Join(err, memory.Close())
	}
	return vdso{}, fmt.Errorf("process %d has no vDSO", pid)
}

// clockGettime returns the offset of clock_gettime in a vDSO, and its code.
func clockGettime(image []byte) (start uint64, code []byte, err error) {
	file, err := elf.NewFile(bytes.NewReader(image))
	if err != nil {
		return 0, nil, fmt.Errorf("read the vDSO: %w", err)
	}
	symbols, err := file.DynamicSymbols()
	if err != nil {
		return 0, nil, fmt.Errorf("read the vDSO: %w", err)
	}
	for _, s := range symbols {
		if strings.HasSuffix(s.Name, "_clock_gettime") {
			return s.Value, image[s.Value : s.Value+s.Size], nil
		}
	}
	return 0, nil, errors.New("the vDSO has no clock_gettime")
}

// whileStopped stops a process and calls do once no thread executes code between from and to. Then
// the process continues, unless it was already stopped before.
func whileStopped(t T, pid int, from, to uint64, do func() error) error {
	t.Helper()
	all, err := ofThreads(pid, "status")
	if err != nil {
		return err
	}
	stopped := isStopped(all[0])
	var done error
	Wait(t, fmt.Sprintf("process %d to stop", pid), 10*time.Second, func() error {
		if done = syscall.Kill(pid, syscall.SIGSTOP); errors.Is(done, syscall.ESRCH) {
			return nil // it has exited
		}
		err := Poll(time.Second, func() error { return allStopped(pid) })
		if err == nil {
			err = allOutside(pid, from, to)
		}
		if err == nil {
			done = do()
		}
		if !stopped {
			err = errors.Join(err, syscall.Kill(pid, syscall.SIGCONT))
		}
		return err
	})
	return done
}

func allStopped(pid int) error {
	all, err := ofThreads(pid, "status")
	if err == nil && slices.ContainsFunc(all, func(status string) bool { return !isStopped(status) }) {
		return fmt.Errorf("a thread of process %d is running", pid)
	}
	return err
}

// inSignalHandler is in the status of a thread that runs a handler of Go, which blocks all signals.
// Where it was interrupted can't be seen.
const inSignalHandler = "\nSigBlk:\tfffffffffffbfeff"

// allOutside returns an error if a thread of a stopped process is in the given code, or may return
// into it.
func allOutside(pid int, from, to uint64) error {
	all, err := ofThreads(pid, "status")
	if err != nil {
		return err
	}
	if slices.ContainsFunc(all, func(status string) bool { return strings.Contains(status, inSignalHandler) }) {
		return fmt.Errorf("a thread of process %d handles a signal", pid)
	}
	calls, err := ofThreads(pid, "syscall")
	if err != nil {
		return err
	}
	for _, call := range calls {
		words := strings.Fields(call) // the last one is the program counter
		counter, err := strconv.ParseUint(words[len(words)-1], 0, 64)
		if err != nil {
			return fmt.Errorf("program counter of a thread of process %d: %w", pid, err)
		}
		if counter >= from && counter < to {
			return fmt.Errorf("a thread of process %d is reading the clock", pid)
		}
	}
	return nil
}

// isStopped reports whether a thread with this status is stopped by a signal or a tracer.
func isStopped(status string) bool {
	return strings.Contains(status, "\nState:\tT") || strings.Contains(status, "\nState:\tt")
}

func procFile(pid int, name string) string { return filepath.Join("/proc", strconv.Itoa(pid), name) }
