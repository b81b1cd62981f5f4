package rig

import (
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// FormRented is like Form, with each node on a rented host; see [Network.Rent]. It returns an error
// if this machine can't simulate such hosts.
func (p Product) FormRented(t T, nodes int, flags ...string) (*Cluster, *Network, error) {
	t.Helper()
	network, err := NewNetwork(t, nodes)
	if err == nil {
		err = network.Rent()
	}
	if err != nil {
		return nil, nil, err
	}
	return p.FormOn(t, network.Hosts(), flags...), network, nil
}

// Rent makes all hosts like small rented servers, with [RentedRoundTrip], [RentedSync] and
// [RentedMemory]. Call it before the hosts get their nodes. It needs Linux 5.19.
func (n *Network) Rent() error {
	n.t.Helper()
	if err := n.openDetour(); err != nil {
		return err
	}
	for i := range n.hosts {
		start, err := newHardware(n.t, n.hosts[i].namespace())
		if err != nil {
			return err
		}
		n.hosts[i].start = start
	}
	n.SetRoundTrip(RentedRoundTrip)
	if len(n.hosts) > 1 {
		// The limit keeps a busy moment from making the hosts too close for the whole test.
		n.overhead = min(n.RoundTrip(n.hosts[0], n.hosts[1])-RentedRoundTrip, RentedRoundTrip/4)
		n.SetRoundTrip(RentedRoundTrip)
	}
	return nil
}

// hardware gives processes the disk and the memory of a rented host. A seccomp filter passes their
// calls of fsync, fdatasync and sysinfo to this process. Unlike strace, it stops for no signal, and
// it leaves the only place for a tracer to [Node.HangDisk].
type hardware struct {
	relay
}

// newHardware returns a function that starts a command on such hardware, in a network namespace.
func newHardware(t T, namespace string) (start func(*exec.Cmd) error, err error) {
	t.Helper()
	h := &hardware{}
	h.take = h.receive
	filtered, work := make(chan error), make(chan func())
	go func() {
		// Commands inherit the filter from this thread, which can't drop it. The thread must not end
		// either: the kernel would kill the commands that other tests have started on it earlier.
		runtime.LockOSThread()
		filtered <- h.filter()
		for do := range work {
			do()
		}
	}()
	if err := <-filtered; err != nil {
		return nil, fmt.Errorf("simulating a slow disk needs seccomp of Linux 5.19: %w", err)
	}
	h.start(t, "simulate a host's disk and memory")
	return func(cmd *exec.Cmd) error {
		started := make(chan error)
		work <- func() { started <- inNamespace(namespace, cmd.Start) }
		return <-started
	}, nil
}

// filter installs the filter on the calling thread.
func (h *hardware) filter() error {
	const ifEqual = unix.BPF_JMP | unix.BPF_JEQ
	code := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_ABS}, // the number of the call
		{Code: ifEqual, K: unix.SYS_FSYNC, Jt: 3},
		{Code: ifEqual, K: unix.SYS_FDATASYNC, Jt: 2},
		{Code: ifEqual, K: unix.SYS_SYSINFO, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	// As with a real disk, a signal that the process handles doesn't interrupt the wait.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	program := unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return errno
	}
	h.fd = int(fd)
	return nil
}

// systemCall is the kernel's struct seccomp_notif.
type systemCall struct {
	ID        uint64
	Thread, _ uint32
	Number, _ uint32
	_         uint64
	Args      [6]uint64
}

func (h *hardware) receive() error {
	var call systemCall
	if err := h.ioctl(unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&call)); err != nil {
		return unlessGone(err)
	}
	if call.Number != unix.SYS_SYSINFO {
		h.hold(time.Now().Add(RentedSync), func() error { return h.answer(call, unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE) })
		return nil
	}
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		return err
	}
	for _, amount := range []*uint64{&info.Totalram, &info.Freeram} {
		*amount = min(*amount, RentedMemory/uint64(info.Unit))
	}
	const size = unsafe.Sizeof(info)
	_, err := unix.ProcessVMWritev(int(call.Thread), []unix.Iovec{{Base: (*byte)(unsafe.Pointer(&info)), Len: uint64(size)}},
		[]unix.RemoteIovec{{Base: uintptr(call.Args[0]), Len: int(size)}}, 0)
	if err != nil {
		return unlessGone(err)
	}
	return h.answer(call, 0)
}

// answer ends a call with the result 0, unless the flags pass it on to the kernel.
func (h *hardware) answer(call systemCall, flags uint32) error {
	reply := struct { // seccomp_notif_resp
		ID, _    uint64
		_, Flags uint32
	}{ID: call.ID, Flags: flags}
	return unlessGone(h.ioctl(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&reply)))
}

func (h *hardware) ioctl(request uintptr, arg unsafe.Pointer) error {
	for {
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(h.fd), request, uintptr(arg))
		if errno == 0 {
			return nil
		}
		if !errors.Is(errno, unix.EINTR) {
			return errno
		}
	}
}
