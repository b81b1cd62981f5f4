package capability

import (
	"context"
	"net"
	"net/netip"
)

// TCP opens connections.
type TCP interface {
	// Lookup returns the addresses of a host, or NotFound if it has none.
	Lookup(ctx context.Context, host string) ([]netip.Addr, error)
	// Dial opens a connection for an instance. The connection is closed when ctx ends.
	Dial(ctx context.Context, c *Caller, to Server) (*net.TCPConn, error)
}

// Server is the other end of a TCP connection.
type Server struct {
	Host, Port string // as a permission names them
	At         string // Host, or one of its addresses if the guest has chosen one
	Reach      Reach
}
