package net

import (
	"context"
	"errors"
	"syscall"
)

// Package glue sets these. Connections of the node are inside of a real TCPConn, because programs
// assert that type.
var (
	WasmatrixAccepts func(port int, give func(Conn) bool)
	WasmatrixConnect func(context.Context, *TCPAddr) (Conn, error)
	WasmatrixLookup  func(ctx context.Context, network, host string) ([]IPAddr, error)
	WasmatrixRawConn syscall.RawConn
)

func wasmatrixFD(c Conn, local Addr) *netFD {
	fd := newFD("tcp", -1)
	fd.wasmatrix = c
	fd.setAddr(local, c.RemoteAddr())
	return fd
}

// wasmatrixAccepts tells the glue about a listener, once.
func (fd *netFD) wasmatrixAccepts() {
	local, ok := fd.laddr.(*TCPAddr)
	if !ok || fd.wasmatrixKnown || WasmatrixAccepts == nil {
		return
	}
	fd.wasmatrixKnown = true
	WasmatrixAccepts(local.Port, func(c Conn) bool {
		var waiting []*netFD
		open := true
		select {
		case <-fd.incomingEmpty:
		case waiting, open = <-fd.incoming:
		}
		if open {
			fd.incoming <- append(waiting, wasmatrixFD(c, local))
		}
		return open
	})
}

// wasmatrixOwn marks the context of a connection to the program itself.
type wasmatrixOwn struct{}

func wasmatrixSocket(
	ctx context.Context, to sockaddr, control func(context.Context, string, string, syscall.RawConn) error,
) (*netFD, error) {
	at, ok := to.(*TCPAddr)
	if !ok {
		return nil, errors.New("guests of wasmatrix have no UDP, and can look up only the addresses of hosts")
	}
	if control != nil {
		network := "tcp4"
		if at.family() == syscall.AF_INET6 {
			network = "tcp6"
		}
		if err := control(ctx, network, at.String(), WasmatrixRawConn); err != nil {
			return nil, err
		}
	}
	if at.isWildcard() || at.IP.IsLoopback() {
		own := &TCPAddr{IP: IPv4(127, 0, 0, 1), Port: at.Port}
		inner := context.WithValue(ctx, wasmatrixOwn{}, true)
		if fd, err := socket(inner, "tcp", syscall.AF_INET, syscall.SOCK_STREAM, 0, false, nil, own, nil); err == nil {
			return fd, nil
		}
	}
	c, err := WasmatrixConnect(ctx, at)
	if err != nil {
		return nil, wasmatrixCause(err)
	}
	return wasmatrixFD(c, c.LocalAddr()), nil
}

// wasmatrixCause removes what the caller adds to an error again.
func wasmatrixCause(err error) error {
	if outer, ok := err.(*OpError); ok {
		return outer.Err
	}
	return err
}

func wasmatrixHosts(addrs []IPAddr, err error) (hosts []string, _ error) {
	for _, a := range addrs {
		hosts = append(hosts, a.String())
	}
	return hosts, err
}
