package client

import (
	"context"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
)

// lazyConn is a connection that opens at the first call. So a command reports mistakes in its
// arguments before it looks for the cluster.
type lazyConn struct {
	open func(ctx context.Context) (*grpc.ClientConn, error)

	mu   sync.Mutex // held while the connection opens
	conn *grpc.ClientConn
}

var _ grpc.ClientConnInterface = (*lazyConn)(nil)

func (l *lazyConn) get(ctx context.Context) (_ *grpc.ClientConn, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn == nil {
		l.conn, err = l.open(ctx)
	}
	return l.conn, err
}

// Invoke implements grpc.ClientConnInterface.
func (l *lazyConn) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	conn, err := l.get(ctx)
	if err != nil {
		return err
	}
	return conn.Invoke(ctx, method, args, reply, opts...)
}

// NewStream implements grpc.ClientConnInterface.
func (l *lazyConn) NewStream(
	ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption,
) (grpc.ClientStream, error) {
	conn, err := l.get(ctx)
	if err != nil {
		return nil, err
	}
	return conn.NewStream(ctx, desc, method, opts...)
}

// reached reports whether the node has answered, and still does as far as known.
func (l *lazyConn) reached() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn == nil {
		return false
	}
	state := l.conn.GetState()
	return state != connectivity.TransientFailure && state != connectivity.Connecting
}

// Close closes the connection.
func (l *lazyConn) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn == nil {
		return nil
	}
	return l.conn.Close()
}
