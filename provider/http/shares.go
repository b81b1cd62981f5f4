package httpclient

import (
	"context"
	"net"
	"sync"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/share"
)

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// counted returns a dialer whose connections count for the app that opens them. They count from the
// start of the dial, which may outlast its request by a minute.
func (c *Client) counted(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		app := share.AppIn(ctx)
		if !c.places.TryTake(app, 1) {
			return nil, capability.Errorf(capability.Exhausted,
				"%s uses its whole share of this node's connections for HTTP, which is at most %d; send fewer requests at once",
				app, c.places.Size)
		}
		leave := sync.OnceFunc(func() { c.places.Give(app, 1) })
		conn, err := dial(ctx, network, addr)
		if err != nil {
			leave()
			return nil, err
		}
		return &countedConn{conn, leave}, nil
	}
}

// countedConn is a connection that holds a place until it is closed.
type countedConn struct {
	net.Conn

	leave func()
}

// Close implements [net.Conn].
func (c *countedConn) Close() error {
	c.leave()
	return c.Conn.Close()
}
