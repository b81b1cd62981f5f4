package blob

import (
	"errors"
	"io"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// detailStatus is the detail of an error that has its [capability.Status].
const detailStatus = "capability_status"

// codes has the API error code of each status.
var codes = map[capability.Status]rpc.Code{
	capability.InvalidRequest: rpc.InvalidRequest, capability.NotFound: rpc.InvalidRequest, capability.Conflict: rpc.InvalidRequest,
	capability.UnknownGrant: rpc.CapabilityNotFound, capability.PermissionDenied: rpc.PermissionDenied,
	capability.Unavailable: rpc.ProviderUnavailable, capability.Timeout: rpc.Timeout, capability.Exhausted: rpc.ResourceExhausted,
	capability.Internal: rpc.Internal, capability.Interrupted: rpc.CommunicationFailure,
}

// ToWire converts the error of an engine for a caller in another process. Other errors, and nil,
// stay as they are.
func ToWire(err error) error {
	e, ok := errors.AsType[*capability.Error](err)
	if !ok {
		return err
	}
	code := codes[e.Status]
	if e.Status == capability.Unavailable && rpc.Retryable(err) {
		code = rpc.CodeOf(err)
	}
	return rpc.Errorf(code, "%s", err).With(detailStatus, e.Status.String())
}

// FromWire converts the error of a call to another process. The result wraps an [*rpc.Error].
// answered is false if the engine may not have received the call, or may have carried it out.
func FromWire(err error) (e *capability.Error, answered bool) {
	if err == io.EOF { //nolint:errorlint // that of a stream is not wrapped
		err = rpc.Errorf(rpc.CommunicationFailure, "the other node has ended the stream too early")
	}
	wire := rpc.FromError(err)
	status := capability.Unavailable
	if word, ok := wire.Details[detailStatus]; ok {
		status, _ = capability.StatusOf(word)
		return capability.Errorf(status, "%w", wire), true
	}
	if wire.Code == rpc.Timeout {
		status = capability.Timeout
	}
	return capability.Errorf(status, "%w", wire), false
}

// Is reports whether an error has a status.
func Is(err error, s capability.Status) bool {
	return err != nil && capability.FromError(err).Status == s
}

// Describe returns the message for a blob.
func Describe(i capability.BlobInfo) *pb.BlobInfo {
	return &pb.BlobInfo{
		Key: i.Key, SizeBytes: i.Size, Etag: i.ETag, ContentType: i.ContentType, Metadata: i.Metadata,
		ModifiedAt: timestamppb.New(i.Modified),
	}
}

// InfoOf returns the blob that a message describes.
func InfoOf(m *pb.BlobInfo) capability.BlobInfo {
	return capability.BlobInfo{
		Key: m.GetKey(), Size: m.GetSizeBytes(), ETag: m.GetEtag(), ContentType: m.GetContentType(), Metadata: m.GetMetadata(),
		Modified: m.GetModifiedAt().AsTime(),
	}
}

// InfosOf is [InfoOf] for a list.
func InfosOf(messages []*pb.BlobInfo) []capability.BlobInfo {
	all := make([]capability.BlobInfo, len(messages))
	for n, m := range messages {
		all[n] = InfoOf(m)
	}
	return all
}
