package stream

import (
	"cmp"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

// Conn is a connection. Go's runtime waits for its descriptor like for any other.
type Conn struct {
	Local, Remote net.Addr

	file *os.File
}

// Open takes over a descriptor. Calls of the connection block only the goroutine that makes them.
func Open(descriptor int32, name string) (*Conn, error) {
	file, err := open(descriptor, name)
	if err != nil {
		return nil, err
	}
	return &Conn{file: file}, nil
}

// SyscallConn implements [syscall.Conn].
func (c *Conn) SyscallConn() (syscall.RawConn, error) { return c.file.SyscallConn() }

// Read implements [net.Conn].
func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.file.Read(b)
	return n, c.explain("read", err)
}

// Write implements [net.Conn].
func (c *Conn) Write(b []byte) (int, error) {
	n, err := c.file.Write(b)
	return n, c.explain("write", err)
}

// CloseWrite is like that of [net.TCPConn].
func (c *Conn) CloseWrite() (failed error) {
	raw, err := c.file.SyscallConn()
	if err == nil {
		err = raw.Control(func(descriptor uintptr) { failed = closeWrite(descriptor) })
	}
	return c.explain("close", cmp.Or(err, failed))
}

// Close implements [net.Conn].
func (c *Conn) Close() error { return c.explain("close", c.file.Close()) }

// LocalAddr implements [net.Conn].
func (c *Conn) LocalAddr() net.Addr { return c.Local }

// RemoteAddr implements [net.Conn].
func (c *Conn) RemoteAddr() net.Addr { return c.Remote }

// SetDeadline implements [net.Conn].
func (c *Conn) SetDeadline(t time.Time) error { return c.explain("set", c.file.SetDeadline(t)) }

// SetReadDeadline implements [net.Conn].
func (c *Conn) SetReadDeadline(t time.Time) error { return c.explain("set", c.file.SetReadDeadline(t)) }

// SetWriteDeadline implements [net.Conn].
func (c *Conn) SetWriteDeadline(t time.Time) error {
	return c.explain("set", c.file.SetWriteDeadline(t))
}

// explain turns the error of a file into one that package net would return.
func (c *Conn) explain(operation string, err error) error {
	var ofFile *os.PathError
	switch {
	case err == nil, errors.Is(err, io.EOF):
		return err
	case errors.Is(err, os.ErrClosed):
		err = net.ErrClosed
	case errors.Is(err, syscall.EACCES):
		err = abi.ErrPermissionDenied
	case errors.As(err, &ofFile):
		err = ofFile.Err
	}
	return &net.OpError{Op: operation, Net: "tcp", Source: c.Local, Addr: c.Remote, Err: err}
}
