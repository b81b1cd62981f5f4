package net

import (
	"context"
	"sync/atomic"
	"syscall"
)

// Package glue sets these. Connections of the node are inside of a real TCPConn, because programs
// assert that type.
var (
	WasmatrixAccepts func(at Addr, give func(Conn) bool) (closed func())
	WasmatrixConnect func(context.Context, *TCPAddr) (Conn, error)
	WasmatrixLookup  func(ctx context.Context, network, host string) ([]IPAddr, error)
	WasmatrixRecords func(ctx context.Context, kind, name string) ([]string, error)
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
	if !ok || fd.wasmatrixClosed != nil || WasmatrixAccepts == nil {
		return
	}
	fd.wasmatrixClosed = func() {} // for other goroutines that accept meanwhile
	fd.wasmatrixClosed = WasmatrixAccepts(local, func(c Conn) bool {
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
	if dialed, ok := ctx.Value(wasmatrixTrial{}).(*atomic.Value); ok {
		dialed.Store(to.String())
		return nil, errCanceled
	}
	at, ok := to.(*TCPAddr)
	if !ok {
		return nil, wasmatrixNoUDP(to)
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
	if at.isWildcard() || at.IP.IsLoopback() || at.IP.Equal(wasmatrixAddress) {
		own := &TCPAddr{IP: IPv4(127, 0, 0, 1), Port: at.Port}
		inner := context.WithValue(ctx, wasmatrixOwn{}, true)
		if fd, err := socket(inner, "tcp", syscall.AF_INET, syscall.SOCK_STREAM, 0, false, nil, own, nil); err == nil {
			return fd, nil
		}
	}
	c, err := WasmatrixConnect(ctx, at)
	if err != nil {
		return nil, mapErr(wasmatrixCause(err))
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

// wasmatrixTrial marks the context of a dial that only shows where it leads.
type wasmatrixTrial struct{}

// wasmatrixAsksHost reports whether a resolver asks the name servers of its host, for which the
// node stands in. Some programs set Dial only to add a timeout.
func (r *Resolver) wasmatrixAsksHost(ctx context.Context) bool {
	if r == nil || r.Dial == nil {
		return true
	}
	const offered = "127.0.0.53:53"
	var dialed atomic.Value
	if c, err := r.Dial(context.WithValue(ctx, wasmatrixTrial{}, &dialed), "udp", offered); err == nil {
		c.Close()
	}
	return dialed.Load() == offered
}

func wasmatrixHosts(addrs []IPAddr, err error) (hosts []string, _ error) {
	for _, a := range addrs {
		hosts = append(hosts, a.String())
	}
	return hosts, err
}

func wasmatrixCNAME(records []string, err error) (string, error) {
	if err != nil {
		return "", err
	}
	return records[0], nil
}

func wasmatrixNS(records []string, err error) (all []*NS, _ error) {
	for _, r := range records {
		all = append(all, &NS{Host: r})
	}
	return all, err
}

func wasmatrixMX(records []string, err error) (all []*MX, _ error) {
	for _, r := range records {
		mx := new(MX)
		mx.Host, all = wasmatrixFields(r, &mx.Pref), append(all, mx)
	}
	return all, err
}

func wasmatrixSRV(ctx context.Context, service, proto, name string) (_ string, all []*SRV, _ error) {
	if service+proto != "" {
		name = "_" + service + "._" + proto + "." + name
	}
	records, err := WasmatrixRecords(ctx, "SRV", name)
	for _, r := range records {
		srv := new(SRV)
		srv.Target, all = wasmatrixFields(r, &srv.Priority, &srv.Weight, &srv.Port), append(all, srv)
	}
	return absDomainName(name), all, err
}

// wasmatrixFields reads the numbers at the start of a record, and returns the host after them.
func wasmatrixFields(record string, numbers ...*uint16) string {
	for _, to := range numbers {
		n, digits, _ := dtoi(record)
		*to, record = uint16(n), record[digits+1:]
	}
	return record
}
