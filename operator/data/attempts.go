package data

import (
	"context"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/controlplane/restorer"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// attempts keeps the attempts of a restore apart on this node. It refuses a call whose header names
// an attempt that has ended. A call of the present attempt waits until those of earlier ones have
// returned, so it sees all that they wrote.
type attempts struct {
	check func(context.Context, *pb.RestoreFence) error

	mu       sync.Mutex
	inFlight map[chan struct{}]*pb.RestoreFence // a channel is closed when its call has returned
}

// serve calls the handler of a method. A write goes on if its caller is gone: it may commit anyway,
// and the next attempt must be able to wait for that.
func (a *attempts) serve(ctx context.Context, method string, handle func(context.Context) error) error {
	fence := restorer.FenceIn(ctx)
	if fence == nil || method == "CheckRestoreFence" || method == "OpenDatabases" { // handlers call these
		return handle(ctx)
	}
	others, leave := a.enter(fence) // before the check, so that a later attempt can't miss this call
	defer leave()
	if err := a.check(ctx, fence); err != nil {
		return rpc.FromError(err)
	}
	for _, returned := range others {
		select {
		case <-returned:
		case <-ctx.Done():
			return rpc.FromError(ctx.Err())
		}
	}
	if method != "CompareDatabases" {
		ctx = context.WithoutCancel(ctx)
	}
	ctx, cancel := context.WithCancel(restorer.WithFence(ctx, fence))
	defer cancel()
	return handle(ctx)
}

// enter records a call, and returns those of other attempts for the same app.
func (a *attempts) enter(fence *pb.RestoreFence) (others []chan struct{}, leave func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for returned, other := range a.inFlight {
		if other.GetApp() == fence.GetApp() && !proto.Equal(other, fence) {
			others = append(others, returned)
		}
	}
	returned := make(chan struct{})
	a.inFlight[returned] = fence
	return others, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		delete(a.inFlight, returned)
		close(returned)
	}
}

// fencedServices passes all calls of the services that it registers through [attempts].
type fencedServices struct {
	server   grpc.ServiceRegistrar
	attempts *attempts
}

func (f fencedServices) RegisterService(plain *grpc.ServiceDesc, service any) {
	desc := *plain
	desc.Methods, desc.Streams = slices.Clone(plain.Methods), slices.Clone(plain.Streams)
	for n, m := range plain.Methods {
		desc.Methods[n].Handler = func(
			srv any, ctx context.Context, decode func(any) error, next grpc.UnaryServerInterceptor,
		) (resp any, err error) {
			err = f.attempts.serve(ctx, m.MethodName, func(ctx context.Context) (err error) {
				resp, err = m.Handler(srv, ctx, decode, next)
				return err
			})
			return resp, err
		}
	}
	for n, s := range plain.Streams {
		desc.Streams[n].Handler = func(srv any, stream grpc.ServerStream) error {
			return f.attempts.serve(stream.Context(), s.StreamName, func(ctx context.Context) error {
				return s.Handler(srv, fencedStream{stream, ctx})
			})
		}
	}
	f.server.RegisterService(&desc, service)
}

type fencedStream struct {
	grpc.ServerStream

	ctx context.Context
}

func (s fencedStream) Context() context.Context { return s.ctx }
