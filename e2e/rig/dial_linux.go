package rig

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/sys/unix"
)

// Dial connects to an address as a process on the node's host would.
func (n *Node) Dial(ctx context.Context, address string) (net.Conn, error) {
	return Host{enter: n.enter}.Dial(ctx, address)
}

// Dial connects to an address as a process on the host would.
func (h Host) Dial(ctx context.Context, address string) (net.Conn, error) {
	var dialer net.Dialer
	if len(h.enter) == 0 {
		return dialer.DialContext(ctx, "tcp", address)
	}
	// For an IP address, DialContext opens the socket on the calling thread.
	var conn net.Conn
	err := inNamespace(h.namespace(), func() (err error) {
		conn, err = dialer.DialContext(ctx, "tcp", address)
		return err
	})
	if err != nil && conn != nil {
		err, conn = errors.Join(err, conn.Close()), nil
	}
	return conn, err
}

// Listen listens on a free TCP port of a network's host.
func (h Host) Listen() (listener net.Listener, err error) {
	err = inNamespace(h.namespace(), func() (err error) {
		listener, err = net.Listen("tcp", net.JoinHostPort(h.IP, "0"))
		return err
	})
	return listener, err
}

// inNamespace calls do on a thread in a network namespace. Sockets opened by do belong to the
// namespace.
func inNamespace(name string, do func() error) error {
	runtime.LockOSThread()
	home, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		runtime.UnlockOSThread()
		return fmt.Errorf("enter %s: %w", name, err)
	}
	defer home.Close()
	if err := enter(filepath.Join("/run/netns", name)); err != nil {
		runtime.UnlockOSThread()
		return fmt.Errorf("enter %s: %w", name, err)
	}
	err = do()
	if back := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); back != nil {
		// The thread stays locked, so it exits with its goroutine and is never reused.
		return errors.Join(err, fmt.Errorf("leave %s: %w", name, back))
	}
	runtime.UnlockOSThread()
	return err
}

func enter(namespace string) error {
	file, err := os.Open(namespace)
	if err != nil {
		return err
	}
	defer file.Close()
	return unix.Setns(int(file.Fd()), unix.CLONE_NEWNET)
}
