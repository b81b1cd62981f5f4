package httpclient

import (
	"context"
	"net"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/provider/egress"
)

// gate opens connections to the addresses that a grant allows for a host.
type gate struct {
	cfg   Config
	reach capability.Reach
}

// to returns the rule for connections to the host and port of a request.
func (g gate) to(addr string) egress.Rule {
	host, _, _ := net.SplitHostPort(addr) // net/http has joined them
	return egress.Rule{
		Host: host, Reach: g.reach, IsNode: g.cfg.IsNode, ForPrivate: "http:domain:" + host, ForNodes: "http:domain:" + addr,
		Caveat: "; only named hosts are allowed then, so add http:domain:*:443 and http:domain:*:80 to keep all public ones",
	}
}

func (g gate) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return g.dialAt(ctx, network, addr, addr)
}

// dialAt is like dial, for one of the host's addresses.
func (g gate) dialAt(ctx context.Context, network, addr, at string) (net.Conn, error) {
	d := net.Dialer{Timeout: dialTimeout, Resolver: g.cfg.Resolver, Control: g.to(addr).Control}
	conn, err := d.DialContext(ctx, network, at)
	if err != nil {
		return nil, err
	}
	return g.watch(conn, addr), nil
}

// watch returns a connection that fails once its other end has become a node.
func (g gate) watch(conn net.Conn, addr string) net.Conn {
	to, _ := conn.RemoteAddr().(*net.TCPAddr) // net/http only uses TCP
	rule := g.to(addr)
	return &watched{conn, func() error { return rule.CheckNode(to.AddrPort()) }}
}

// watched is a connection with a check before each write.
type watched struct {
	net.Conn

	check func() error
}

// Write implements [net.Conn].
func (c *watched) Write(b []byte) (int, error) {
	if err := c.check(); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}
