package rpc

import (
	"context"
	"net"
	"sync/atomic"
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

	tooSlow atomic.Int64 // handshakes in a row
}

// ClientHandshake implements [credentials.TransportCredentials].
func (p *patientTLS) ClientHandshake(ctx context.Context, name string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	began := time.Now()
	limited, cancel := context.WithTimeout(ctx, handshakePatience.Delay(int(p.tooSlow.Load())))
	defer cancel()
	secured, info, err := p.TransportCredentials.ClientHandshake(limited, name, conn)
	if err != nil && ctx.Err() == nil && time.Since(began) >= connectTimeout {
		p.tooSlow.Add(1)
	} else {
		p.tooSlow.Store(0)
	}
	return secured, info, err
}

// Clone implements [credentials.TransportCredentials].
func (p *patientTLS) Clone() credentials.TransportCredentials {
	return &patientTLS{TransportCredentials: p.TransportCredentials.Clone()}
}
