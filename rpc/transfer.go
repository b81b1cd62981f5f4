package rpc

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/internal/stall"
)

// Transfer is like [Persist], but it fails if an attempt makes no progress for as long as patience.
func Transfer(ctx context.Context, timeout, patience time.Duration, attempt func(context.Context) error) error {
	return Persist(ctx, timeout, func(ctx context.Context) error { return stall.Do(ctx, patience, attempt) })
}

// sharingOptions returns the options with which a client shows its TCP connection to package stall.
func sharingOptions() []grpc.DialOption {
	var current atomic.Pointer[net.Conn]
	return []grpc.DialOption{
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "tcp", addr)
			if err == nil {
				current.Store(&conn)
			}
			return conn, err
		}),
		grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn,
			invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
			stall.Share(ctx, &current)
			return invoke(ctx, method, req, reply, cc, options...)
		}),
		grpc.WithChainStreamInterceptor(func(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string,
			open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
			stall.Share(ctx, &current)
			return open(ctx, desc, cc, method, options...)
		}),
	}
}
