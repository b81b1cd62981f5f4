package destination

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// ErrPlain means that a node doesn't use TLS, so its cluster has no authentication.
var ErrPlain = errors.New("the node doesn't use TLS")

// greetTimeout limits one attempt to greet a node.
const greetTimeout = 2 * time.Second

// Greet connects to the node at addr, and returns an error unless it belongs to the cluster with
// this authority.
func Greet(ctx context.Context, addr string, authority identity.Fingerprint) error {
	attempt, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()
	err := shakeHands(attempt, addr, authority)
	_, noTLS := errors.AsType[tls.RecordHeaderError](err)
	deadline, limited := ctx.Deadline()
	switch {
	case err == nil || errors.Is(err, identity.ErrOtherCluster):
		return err
	case limited && !time.Now().Before(deadline): // rpc.Retry then returns the error of an earlier attempt
		return context.DeadlineExceeded
	case noTLS || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET):
		return ErrPlain
	}
	return rpc.Errorf(rpc.CommunicationFailure, "the node cannot be reached: %w", err)
}

func shakeHands(ctx context.Context, addr string, authority identity.Fingerprint) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	return tls.Client(conn, identity.ToCluster(authority, "h2")).HandshakeContext(ctx)
}
