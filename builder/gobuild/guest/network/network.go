package network

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"

	"github.com/wasmatrix/wasmatrix/sdk/go/wasmnet"
)

const (
	provider = wasmnet.Dialer("tcp")
	loopback = "127.0.0.1"
)

// HostName is what os.Hostname returns in a guest.
const HostName = "wasip1"

// errUnchecked stops a request that would get past the program's own guard against forged ones.
var errUnchecked = errors.New("in a pool, the node looks up the host of an HTTP request, " +
	"so Dialer.Control can't check its address; set `process: true`")

// errOwnResolver stops a connection whose host the node might resolve differently.
var errOwnResolver = errors.New("in a pool, the node looks up hosts, so Resolver.Dial can't choose a name server; " +
	"set `process: true`")

// inMemory marks the context of a connection that package net makes itself.
type inMemory struct{}

// Dial is called first by [net.Dialer.DialContext]. If it returns nil twice, that method continues.
func Dial(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error) {
	switch {
	case strings.HasPrefix(network, "udp"):
		return nil, &net.OpError{Op: "dial", Net: network, Err: errors.New("guests of wasmatrix have no UDP")}
	case !strings.HasPrefix(network, "tcp"), OnlyOwn(ctx):
		return nil, nil
	}
	at, unresolved := netip.ParseAddrPort(strings.Replace(address, "localhost:", loopback+":", 1))
	var err error
	if unresolved == nil {
		err = control(ctx, d, at)
	} else if r := cmp.Or(d.Resolver, net.DefaultResolver); r != nil && r.Dial != nil {
		err = errOwnResolver
	}
	if trial := TrialOf(ctx); trial != nil {
		if unresolved != nil && (d.Control != nil || d.ControlContext != nil) {
			err = errUnchecked
		}
		trial.Address, trial.Refusal = address, err
		return nil, ErrTrial
	}
	if err != nil {
		return nil, err
	}
	conn, err := connect(ctx, d, address)
	if err == nil && unresolved != nil { // only now is the address known, but nothing was sent yet
		if err := control(ctx, d, conn.RemoteAddr().(*net.TCPAddr).AddrPort()); err != nil {
			return nil, errors.Join(err, conn.Close())
		}
	}
	return conn, err
}

// control asks the dialer whether it allows an address.
func control(ctx context.Context, d *net.Dialer, at netip.AddrPort) (err error) {
	network := "tcp6"
	if at = netip.AddrPortFrom(at.Addr().Unmap(), at.Port()); at.Addr().Is4() {
		network = "tcp4"
	}
	if d.ControlContext != nil {
		err = d.ControlContext(ctx, network, at.String(), RawConn{})
	} else if d.Control != nil {
		err = d.Control(network, at.String(), RawConn{})
	}
	if err != nil {
		return &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(at), Err: err}
	}
	return nil
}

func connect(ctx context.Context, d *net.Dialer, address string) (net.Conn, error) {
	if own := DialOwn(ctx, address); own != nil {
		return own, nil
	}
	var cancel context.CancelFunc
	if d.Timeout != 0 {
		ctx, cancel = context.WithTimeout(ctx, d.Timeout)
		defer cancel()
	}
	if !d.Deadline.IsZero() {
		ctx, cancel = context.WithDeadline(ctx, d.Deadline)
		defer cancel()
	}
	return provider.DialContext(ctx, "tcp", address)
}

// OnlyOwn reports whether a connection may only go to the program itself.
func OnlyOwn(ctx context.Context) bool { return ctx.Value(inMemory{}) != nil }

// DialOwn returns a connection if the program itself listens at an address, and else nil.
func DialOwn(ctx context.Context, address string) net.Conn {
	host, port, err := net.SplitHostPort(address)
	if err != nil || !isOwn(host) {
		return nil
	}
	conn, _ := new(net.Dialer).DialContext(context.WithValue(ctx, inMemory{}, true), "tcp", net.JoinHostPort(loopback, port))
	return conn
}

func isOwn(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || host == "localhost" || host == HostName || ip.IsLoopback() || ip.IsUnspecified() ||
		ip != nil && ip.Equal(OwnIP())
}

// OwnIP returns the address of a process that isn't on loopback. It returns nil for other guests.
func OwnIP() net.IP {
	all, _ := net.InterfaceAddrs() // a guest gets no error
	for _, one := range all {
		if own, ok := one.(*net.IPNet); ok && !own.IP.IsLoopback() {
			return own.IP
		}
	}
	return nil
}

// Listen returns the address that [net.ListenConfig.Listen] uses in place of the given one. Go
// can't look up a host there, not even localhost.
func Listen(network, address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil || !strings.HasPrefix(network, "tcp") {
		return address
	}
	noteListener(network, host, port)
	if network == "tcp6" {
		return address
	}
	return net.JoinHostPort(loopback, port)
}
