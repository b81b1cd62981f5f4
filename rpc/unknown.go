package rpc

import (
	"errors"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// earlierVersion is the detail of an error that names a node which lacks a method.
const earlierVersion = "earlier_version"

// UpgradeFirst explains the error of a call that was passed on to a node which lacks the method.
// [UnknownMethod] recognizes the result. Other errors stay as they are.
func UpgradeFirst(nodeName string, err error) error {
	if !UnknownMethod(err) || FromError(err).Details[earlierVersion] != "" {
		return err
	}
	return Errorf(InvalidRequest, "node %s runs an earlier version, which can't do this; upgrade all nodes first", nodeName).
		With(earlierVersion, nodeName)
}

// UnknownMethod reports whether a call failed because a node's version lacks the method. With
// authentication, such a node refuses the call, and lists nobody who may make it.
func UnknownMethod(err error) bool {
	if err != nil && FromError(err).Details[earlierVersion] != "" {
		return true
	}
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
