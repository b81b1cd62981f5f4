package wasmnet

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

// conn is a connection. Go's runtime waits for its descriptor like for any other.
type conn struct {
	file          *os.File
	local, remote net.Addr
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.file.Read(b)
	return n, c.explain("read", err)
}

func (c *conn) Write(b []byte) (int, error) {
	n, err := c.file.Write(b)
	return n, c.explain("write", err)
}

// CloseWrite is like that of [net.TCPConn].
func (c *conn) CloseWrite() (failed error) {
	raw, err := c.file.SyscallConn()
	if err == nil {
		err = raw.Control(func(descriptor uintptr) { failed = closeWrite(descriptor) })
	}
	return c.explain("close", cmp.Or(err, failed))
}

func (c *conn) Close() error                      { return c.explain("close", c.file.Close()) }
func (c *conn) LocalAddr() net.Addr               { return c.local }
func (c *conn) RemoteAddr() net.Addr              { return c.remote }
func (c *conn) SetDeadline(t time.Time) error     { return c.explain("set", c.file.SetDeadline(t)) }
func (c *conn) SetReadDeadline(t time.Time) error { return c.explain("set", c.file.SetReadDeadline(t)) }
func (c *conn) SetWriteDeadline(t time.Time) error {
	return c.explain("set", c.file.SetWriteDeadline(t))
}

// explain turns the error of a file into one that package net would return.
func (c *conn) explain(operation string, err error) error {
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
	return &net.OpError{Op: operation, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}
