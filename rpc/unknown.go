package rpc

import (
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// earlierVersion is the key of a detail. It marks the error of a node that lacks a method.
const earlierVersion = "earlier_version"

// UnknownMethod reports whether a call failed because a node lacks the method.
func UnknownMethod(err error) bool { return err != nil && FromError(err).Details[earlierVersion] != "" }

// unknownMethod returns the error for the status of a node that lacks a method, and otherwise nil.
// With authentication, such a node refuses the call, and lists nobody who may make it.
func unknownMethod(s *status.Status) *Error {
	unlisted := s.Code() == codes.PermissionDenied && strings.HasSuffix(strings.TrimSpace(s.Message()), "; allowed:")
	if s.Code() != codes.Unimplemented && !unlisted {
		return nil
	}
	return Errorf(InvalidRequest, "a node does not support this request (%s), probably because it runs an earlier version; "+
		"compare `wasmatrix version` with `wasmatrix members`, and upgrade all nodes first", strings.TrimSpace(s.Message())).
		With(earlierVersion, "true")
}
