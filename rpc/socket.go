package rpc

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
)

// SocketScheme begins the address of a node's socket. Its path follows.
const SocketScheme = "unix:"

// SocketPath returns the path of the socket of the node with this data directory.
func SocketPath(dataDir string) string { return filepath.Join(dataDir, "node.sock") }

// ListenSocket listens on a socket that only the owner of this process can open. It replaces one
// that a crashed process has left, so the caller must hold a lock on its directory.
func ListenSocket(path string) (net.Listener, error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var ln net.Listener
	err := withShort(path, func(short string) (err error) {
		ln, err = net.Listen("unix", short)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", path, err)
	}
	ln.(*net.UnixListener).SetUnlinkOnClose(false) // short may no longer exist
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, errors.Join(err, ln.Close())
	}
	return &socket{Listener: ln, path: path}, nil
}

type socket struct {
	net.Listener

	path string
}

// Close ends Accept and deletes the socket.
func (s *socket) Close() error {
	err := s.Listener.Close()
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return errors.Join(err, os.Remove(s.path))
}

// Listens reports whether a process listens on a socket that this one may open.
func Listens(addr string) bool {
	conn, err := dialSocket(context.Background(), addr)
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}

func dialSocket(ctx context.Context, addr string) (conn net.Conn, err error) {
	err = withShort(strings.TrimPrefix(addr, SocketScheme), func(short string) error {
		conn, err = new(net.Dialer).DialContext(ctx, "unix", short)
		return err
	})
	return conn, err
}

// longestSocket is the longest path of a socket that Linux, macOS and the BSDs accept.
const longestSocket = 103

// withShort calls do with a path that is short enough for a socket. Data directories may be too
// deep, for example below those of Nomad's allocations.
func withShort(path string, do func(short string) error) error {
	if len(path) <= longestSocket {
		return do(path)
	}
	return withAlias(filepath.Dir(path), func(alias string) error { return do(filepath.Join(alias, filepath.Base(path))) })
}
