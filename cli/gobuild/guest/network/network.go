package network

import (
	"context"
	"errors"
	"net"
	"strings"

	"github.com/wasmatrix/wasmatrix/sdk/go/wasmnet"
)

const (
	provider = wasmnet.Dialer("tcp")
	loopback = "127.0.0.1"
)

// inMemory marks the context of a connection that package net makes itself.
type inMemory struct{}

// Dial is called first by [net.Dialer.DialContext]. If it returns nil twice, that method continues.
func Dial(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error) {
	switch {
	case strings.HasPrefix(network, "udp"):
		return nil, &net.OpError{Op: "dial", Net: network, Err: errors.New("guests of wasmatrix have no UDP")}
	case !strings.HasPrefix(network, "tcp"), ctx.Value(inMemory{}) != nil:
		return nil, nil
	}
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

// DialOwn returns a connection if the program itself listens at an address, and else nil.
func DialOwn(ctx context.Context, address string) net.Conn {
	host, port, err := net.SplitHostPort(address)
	if ip := net.ParseIP(host); err != nil || host != "" && host != "localhost" && !ip.IsLoopback() && !ip.IsUnspecified() {
		return nil
	}
	conn, _ := new(net.Dialer).DialContext(context.WithValue(ctx, inMemory{}, true), "tcp", net.JoinHostPort(loopback, port))
	return conn
}

// Listen returns the address that [net.ListenConfig.Listen] uses in place of the given one. Go
// can't look up a host there, not even localhost.
func Listen(network, address string) string {
	_, port, err := net.SplitHostPort(address)
	if err != nil || network != "tcp" && network != "tcp4" {
		return address
	}
	return net.JoinHostPort(loopback, port)
}
