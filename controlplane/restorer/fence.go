package restorer

import (
	"context"
	"fmt"

	"google.golang.org/grpc/metadata"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// fenceHeader carries the fence of a call, whatever its messages are.
const fenceHeader = "x-wasmatrix-restore"

// FenceOf returns the fence of a restore's present attempt.
func FenceOf(r *pb.Restore) *pb.RestoreFence {
	return &pb.RestoreFence{App: r.GetApp(), RestoreId: r.GetRestoreId(), Term: r.GetAttempt()}
}

// WithFence returns a context whose calls are refused once the attempt has ended.
func WithFence(ctx context.Context, f *pb.RestoreFence) context.Context {
	return metadata.AppendToOutgoingContext(ctx, fenceHeader, fmt.Sprint(f.GetApp(), " ", f.GetRestoreId(), " ", f.GetTerm()))
}

// FenceIn returns the fence of an incoming call, or nil.
func FenceIn(ctx context.Context) *pb.RestoreFence {
	values := metadata.ValueFromIncomingContext(ctx, fenceHeader)
	if len(values) == 0 {
		return nil
	}
	f := &pb.RestoreFence{}
	if _, err := fmt.Sscan(values[0], &f.App, &f.RestoreId, &f.Term); err != nil {
		return &pb.RestoreFence{} // it names no attempt, so the call is refused
	}
	return f
}
