package rpc

import (
	"cmp"
	"context"
	"errors"
	"io"
	"path"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Scope limits the calls of users whose tokens are for some apps. The node that serves a call asks
// it.
type Scope interface {
	// Request returns an error unless the user may send a message.
	Request(user *pb.User, message any) error
	// Response removes what the user may not see from a message, or returns an error.
	Response(user *pb.User, message any) error
}

func (a *Access) scopeUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	c, _ := CallerOf(ctx)
	if len(c.User.GetApps()) == 0 {
		return handler(ctx, req)
	}
	if err := a.checkScope(ctx, info.FullMethod, req); err != nil {
		return nil, err
	}
	resp, err := handler(ctx, req)
	if err == nil {
		err = a.Scope.Response(c.User, resp)
	}
	if err != nil {
		return nil, err
	}
	return resp, nil
}

func (a *Access) scopeStream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	if c, _ := CallerOf(ss.Context()); len(c.User.GetApps()) > 0 {
		ss = &scopedStream{ServerStream: ss, access: a, method: info.FullMethod}
	}
	return handler(srv, ss)
}

type scopedStream struct {
	grpc.ServerStream

	access *Access
	method string
	first  atomic.Pointer[proto.Message] // it names what the stream uses
}

func (s *scopedStream) RecvMsg(message any) error {
	err := s.ServerStream.RecvMsg(message)
	if err == nil || errors.Is(err, io.EOF) { // the end commits an upload
		err = cmp.Or(s.checkAgain(), err)
	}
	if err != nil {
		return err
	}
	if m, ok := message.(proto.Message); ok && s.first.Load() == nil {
		m = proto.Clone(m)
		s.first.Store(&m)
	}
	return s.access.checkScope(s.Context(), s.method, message)
}

func (s *scopedStream) SendMsg(message any) error {
	c, _ := CallerOf(s.Context())
	if err := s.access.Scope.Response(c.User, message); err != nil {
		return err
	}
	if err := s.ServerStream.SendMsg(message); err != nil {
		return err
	}
	return s.checkAgain() // a user who doesn't read can delay the handler's next step
}

// checkAgain returns an error if the user has lost what the stream uses, such as a preview.
func (s *scopedStream) checkAgain() error {
	if first := s.first.Load(); first != nil {
		return s.access.checkScope(s.Context(), s.method, *first)
	}
	return nil
}

func (a *Access) checkScope(ctx context.Context, method string, req any) error {
	c, _ := CallerOf(ctx)
	err := a.Scope.Request(c.User, req)
	if err != nil {
		a.reportRefusal(ctx, Audited{Caller: c, Method: path.Base(method), Target: targetOf(req), Addr: AddrOf(ctx), Err: err})
	}
	return err
}
