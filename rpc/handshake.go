package rpc

import (
	"context"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc/credentials"

	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// handshakePatience is the time for a TLS handshake with another node, after so many were too slow.
var handshakePatience = retry.Backoff{First: connectTimeout, Most: 16 * time.Second}

// patientTLS gives a node more time after each handshake that it hasn't finished. With a fixed
// limit, an overloaded voter spends all its time on handshakes whose callers have dialed again.
// Calls wait only for the first attempt. After that, gRPC fails them at once until one succeeds.
type patientTLS struct {
	credentials.TransportCredentials

	mu      sync.Mutex // guards the fields below
	tooSlow int        // handshakes in a row
	ended   time.Time  // the last handshake
}

// ClientHandshake implements [credentials.TransportCredentials].
func (p *patientTLS) ClientHandshake(ctx context.Context, name string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	began, patience := time.Now(), p.patience()
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	secured, info, err := p.TransportCredentials.ClientHandshake(limited, name, conn)
	p.record(err != nil && ctx.Err() == nil && time.Since(began) >= connectTimeout)
	if err != nil {
		return nil, nil, err
	}
	return &greetedConn{Conn: secured}, info, secured.SetReadDeadline(time.Now().Add(patience))
}

func (p *patientTLS) patience() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.ended) > reconnectMax+connectTimeout { // the connection was idle, so calls wait again
		p.tooSlow = 0
	}
	return handshakePatience.Delay(p.tooSlow)
}

func (p *patientTLS) record(tooSlow bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.tooSlow, p.ended = p.tooSlow+1, time.Now()
	if !tooSlow {
		p.tooSlow = 0
	}
}

// Clone implements [credentials.TransportCredentials].
func (p *patientTLS) Clone() credentials.TransportCredentials {
	return &patientTLS{TransportCredentials: p.TransportCredentials.Clone()}
}

// greetedConn is a connection whose deadline applies only to the server's first frame. A node may
// freeze between its handshake and that frame.
type greetedConn struct {
	net.Conn

	greeted bool // gRPC reads from one goroutine
}

// Read implements [net.Conn].
func (c *greetedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err == nil && !c.greeted {
		c.greeted, err = true, c.SetReadDeadline(time.Time{})
	}
	return n, err
}
