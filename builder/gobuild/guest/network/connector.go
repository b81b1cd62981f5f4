package network

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"syscall"

	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
)

// Connector opens a connection of a process in place of the capability tcp. It returns nil twice to
// leave an address to that capability.
type Connector func(context.Context, *net.TCPAddr) (net.Conn, error)

type connectorKey struct{}

// WithConnector returns a context for dialing with a connector, which may be nil.
func WithConnector(ctx context.Context, c Connector) context.Context {
	return context.WithValue(ctx, connectorKey{}, c)
}

// ConnectorOf returns the connector of a context, or nil.
func ConnectorOf(ctx context.Context) Connector {
	c, _ := ctx.Value(connectorKey{}).(Connector)
	return c
}

// IsRefusal reports whether an error comes from a missing permission.
func IsRefusal(err error) bool {
	return errors.Is(err, wasmatrix.ErrPermissionDenied) || errors.Is(err, wasmatrix.ErrUnknownGrant)
}

// Cause returns what a system call on Linux would, if the node's error comes from the network. The
// node passes on only the text of its own call.
func Cause(call string, err error) error {
	if !errors.Is(err, wasmatrix.ErrUnavailable) {
		return err
	}
	text := err.Error()
	for end, number := range map[string]syscall.Errno{
		"connection refused": syscall.ECONNREFUSED, "connection reset by peer": syscall.ECONNRESET, "broken pipe": syscall.EPIPE,
		"no route to host": syscall.EHOSTUNREACH, "network is unreachable": syscall.ENETUNREACH,
		"connection timed out": syscall.ETIMEDOUT,
	} {
		if strings.HasSuffix(text, ": "+end) {
			return os.NewSyscallError(call, number)
		}
	}
	if strings.HasSuffix(text, "ended in the middle of the response") || strings.HasSuffix(text, "server closed idle connection") {
		return io.EOF
	}
	return err
}
