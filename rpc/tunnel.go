package rpc

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// DialThrough is like [Dial] for connections that are slow to open, and may ask the user questions.
// dial must verify the cluster's certificate, and limit its own time.
func DialThrough(dial func(context.Context) (*tls.Conn, error), token *identity.UserToken) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+identity.VoterName, append(dialOptions(userAgent),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx) }),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithPerRPCCredentials(tunneled{bearer(token.Reveal())}),
		grpc.WithIdleTimeout(0),
		grpc.WithConnectParams(grpc.ConnectParams{
			// Firewalls ban clients that open many SSH connections.
			Backoff:           backoff.Config{BaseDelay: time.Second, Multiplier: 2, MaxDelay: 8 * time.Second},
			MinConnectTimeout: time.Hour,
		}),
	)...)
}

// tunneled is a token on a connection whose TLS is hidden from gRPC.
type tunneled struct{ bearer }

// RequireTransportSecurity implements credentials.PerRPCCredentials.
func (tunneled) RequireTransportSecurity() bool { return false }
