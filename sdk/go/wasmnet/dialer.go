package wasmnet

import (
	"cmp"
	"context"
	"net"
	"net/netip"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
	"github.com/wasmatrix/wasmatrix/sdk/go/internal/stream"
)

// Dialer opens connections through the provider with this id, which usually is "tcp".
type Dialer string

// Dial is like [Dialer.DialContext], within the provider's timeout.
func (d Dialer) Dial(network, address string) (net.Conn, error) {
	return d.DialContext(context.Background(), network, address)
}

// DialContext connects to HOST:PORT. network must be "tcp". The node looks up the host. Once the
// connection is open, the end of ctx doesn't affect it.
func (d Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := d.dial(ctx, network, address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: cmp.Or(ctx.Err(), err)}
	}
	return c, nil
}

// LookupHost returns the host itself, because DialContext takes names. It is for drivers that look
// hosts up before they dial, such as pgx: Go's own resolver doesn't work in a guest.
func (Dialer) LookupHost(_ context.Context, host string) ([]string, error) {
	return []string{host}, nil
}

func (d Dialer) dial(ctx context.Context, network, address string) (*stream.Conn, error) {
	if network != "tcp" {
		return nil, net.UnknownNetworkError(network)
	}
	abi.Calling.Lock()
	descriptor, err := abi.Called(abi.TCPConnect(string(d), address))
	abi.Calling.Unlock()
	if err != nil {
		return nil, err
	}
	c, err := stream.Open(descriptor, address)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.Close() }) // ends the wait
	err = await(c)
	if !stop() || err != nil {
		_ = c.Close() // it may be closed already
		return nil, cmp.Or(err, ctx.Err())
	}
	return c, nil
}

// await waits until the connection is open, or has failed.
func await(c *stream.Conn) (failed error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	err = raw.Write(func(descriptor uintptr) (done bool) {
		abi.Calling.Lock()
		defer abi.Calling.Unlock()
		var connected int32
		if connected, failed = abi.Called(abi.TCPStatus(int32(descriptor))); connected == 0 {
			return failed != nil
		}
		ends := abi.Items(abi.Result())
		c.Local, c.Remote = parseAddr(ends[0]), parseAddr(ends[1])
		return true
	})
	return cmp.Or(failed, err)
}

func parseAddr(text []byte) net.Addr {
	at, _ := netip.ParseAddrPort(string(text)) // the node has formatted it
	return net.TCPAddrFromAddrPort(at)
}
