package rpc

import (
	"context"
	"errors"
	"io"
	"testing"

	"google.golang.org/grpc"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// losable is a stream, and a scope that can lose its database.
type losable struct {
	grpc.ServerStream

	lost, end error
}

func (*losable) Context() context.Context     { return context.Background() }
func (l *losable) RecvMsg(any) error          { return l.end }
func (*losable) SendMsg(any) error            { return nil }
func (*losable) Response(*pb.User, any) error { return nil }

func (l *losable) Request(_ *pb.User, message any) error {
	if message.(*pb.UseDatabaseRequest).GetDatabase() == "" {
		return nil
	}
	return l.lost
}

func TestStreamEndsWhenItsUserLosesWhatItNamed(t *testing.T) {
	l := &losable{}
	s := &scopedStream{ServerStream: l, access: &Access{Scope: l}}
	for _, name := range []string{"shop-1", ""} {
		if err := s.RecvMsg(&pb.UseDatabaseRequest{Database: name}); err != nil {
			t.Fatal(err)
		}
	}
	l.lost = Errorf(PermissionDenied, "the preview is gone")
	for _, l.end = range []error{nil, io.EOF} {
		if err := s.RecvMsg(&pb.UseDatabaseRequest{}); CodeOf(err) != PermissionDenied {
			t.Errorf("receiving %v: got %v", l.end, err)
		}
	}
	if s.SendMsg(&pb.UseDatabaseResponse{}) == nil {
		t.Error("the handler may go on after a response")
	}
}

func TestRequestOutsideOfTheScopeReachesNoHandler(t *testing.T) {
	l := &losable{}
	a, req := &Access{Scope: l}, &pb.UseDatabaseRequest{Database: "bank"}
	ctx := context.WithValue(t.Context(), callerKey{}, Caller{User: &pb.User{Apps: []string{"shop"}}})
	for _, l.lost = range []error{nil, Errorf(PermissionDenied, "it is another app")} {
		handled := false
		_, err := a.scopeUnary(ctx, req, &grpc.UnaryServerInfo{}, func(context.Context, any) (any, error) {
			handled = true
			return req, nil
		})
		if !errors.Is(err, l.lost) || handled != (l.lost == nil) {
			t.Errorf("a call returns %v, want %v; handled is %t", err, l.lost, handled)
		}
		if err := (&scopedStream{ServerStream: l, access: a}).RecvMsg(req); !errors.Is(err, l.lost) {
			t.Errorf("a stream returns %v, want %v", err, l.lost)
		}
	}
}
