package rpc

import (
	"context"

	"google.golang.org/grpc/metadata"
)

// copyHeader marks queries whose caller accepts the answer of a voter while there is no leader.
const copyHeader = "x-wasmatrix-accept-copy"

// AcceptCopy returns a context for queries. While there is no leader, a voter may answer them from
// its copy of the records. The answers say so.
func AcceptCopy(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, copyHeader, "1")
}

// RefuseCopy undoes [AcceptCopy].
func RefuseCopy(ctx context.Context) context.Context {
	headers, _ := metadata.FromOutgoingContext(ctx)
	headers.Delete(copyHeader)
	return metadata.NewOutgoingContext(ctx, headers)
}

// WithCopyAccepted is like [AcceptCopy], for a handler that is called without a connection.
func WithCopyAccepted(ctx context.Context) context.Context {
	return metadata.NewIncomingContext(ctx, metadata.Pairs(copyHeader, "1"))
}

// CopyAccepted reports whether the caller of an RPC accepts the answer of a voter.
func CopyAccepted(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, copyHeader)) > 0
}
