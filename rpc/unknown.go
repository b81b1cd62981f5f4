package rpc

import (
	"errors"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// UnknownMethod reports whether a call failed because a node's version lacks the method. With
// authentication, such a node refuses the call, and lists nobody who may make it.
func UnknownMethod(err error) bool {
	if err != nil && CodeOf(err) == PermissionDenied {
		return strings.HasSuffix(strings.TrimSpace(FromError(err).Message), "; allowed:")
	}
	for ; err != nil; err = errors.Unwrap(err) {
		if status.Code(err) == codes.Unimplemented {
			return true
		}
	}
	return false
}
