package rpc

import (
	"context"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
)

// tokenHeader is the metadata with a user's token.
const tokenHeader = "authorization"

// bearer adds a user's token to each call.
type bearer string

var _ credentials.PerRPCCredentials = bearer("")

// GetRequestMetadata returns the header.
func (b bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{tokenHeader: "Bearer " + string(b)}, nil
}

// RequireTransportSecurity makes gRPC refuse to send the token in plain text.
func (bearer) RequireTransportSecurity() bool { return true }

// WithToken returns a context whose calls count as those of a user, also on a node's connection.
func WithToken(ctx context.Context, token string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, tokenHeader, "Bearer "+token)
}
