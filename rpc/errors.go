package rpc

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/protoadapt"
	"google.golang.org/protobuf/types/known/durationpb"
)

// Code is an error code of the API.
type Code string

// The codes that users and scripts see.
const (
	InvalidRequest       Code = "INVALID_REQUEST"
	InstanceNotFound     Code = "INSTANCE_NOT_FOUND"
	ModuleNotFound       Code = "MODULE_NOT_FOUND"
	AppNotFound          Code = "APP_NOT_FOUND"
	NodeNotFound         Code = "NODE_NOT_FOUND"
	CapabilityNotFound   Code = "CAPABILITY_NOT_FOUND"
	PermissionDenied     Code = "PERMISSION_DENIED"
	Unauthenticated      Code = "UNAUTHENTICATED"
	ResourceExhausted    Code = "RESOURCE_EXHAUSTED"
	ProviderUnavailable  Code = "PROVIDER_UNAVAILABLE"
	CommunicationFailure Code = "COMMUNICATION_FAILURE"
	NoLeader             Code = "NO_LEADER"
	StaleLeader          Code = "STALE_LEADER"
	Timeout              Code = "TIMEOUT"
	Internal             Code = "INTERNAL_ERROR"
)

// ShortOfMemory is the key of a detail. It marks the errors of HTTP requests that have failed
// because their node is short of memory.
const ShortOfMemory = "short_of_memory"

// TrialDisturbed is the key of a detail. It marks the error of a trial whose node is well, but has
// met a fault such as an election.
const TrialDisturbed = "trial_disturbed"

// table maps the API's codes to gRPC codes. The first row with a code decides, in both directions.
// Plain statuses come from gRPC itself or from other software.
var table = []struct {
	ours Code
	grpc codes.Code
}{
	{InvalidRequest, codes.InvalidArgument},
	{InvalidRequest, codes.FailedPrecondition},
	{InvalidRequest, codes.OutOfRange},
	{InvalidRequest, codes.AlreadyExists},
	{InvalidRequest, codes.NotFound}, // it doesn't name what was not found; our own errors do
	{InstanceNotFound, codes.NotFound},
	{ModuleNotFound, codes.NotFound},
	{AppNotFound, codes.NotFound},
	{NodeNotFound, codes.NotFound},
	{CapabilityNotFound, codes.NotFound},
	{PermissionDenied, codes.PermissionDenied},
	{Unauthenticated, codes.Unauthenticated},
	{ResourceExhausted, codes.ResourceExhausted},
	{CommunicationFailure, codes.Unavailable},
	// the server gave up, for example because it was shutting down
	{CommunicationFailure, codes.Canceled},
	{NoLeader, codes.Unavailable},
	{ProviderUnavailable, codes.Unavailable},
	{StaleLeader, codes.Aborted}, // according to gRPC, the client should retry at a higher level
	{Timeout, codes.DeadlineExceeded},
	{Internal, codes.Internal},
	{Internal, codes.Unknown},
	{Internal, codes.DataLoss},
}

// causes maps well-known errors to codes. The first match decides.
var causes = []struct {
	err  error
	ours Code
	says string // prefix for the error's message
}{
	{context.DeadlineExceeded, Timeout, inTime},
	{context.Canceled, CommunicationFailure, givenUp},
	{net.ErrClosed, CommunicationFailure, ""},
	{raft.ErrNotLeader, NoLeader, ""},
	{raft.ErrLeadershipLost, NoLeader, ""},
	{raft.ErrLeadershipTransferInProgress, NoLeader, ""},
	{raft.ErrRaftShutdown, NoLeader, ""},
	{raft.ErrEnqueueTimeout, Timeout, ""},
}

const (
	// errorDomain identifies the ErrorInfo of our errors.
	errorDomain = "wasmatrix"
	// timestampKey is the metadata key of an ErrorInfo for Error.Time.
	timestampKey = "timestamp"

	inTime  = "no answer in time: "
	givenUp = "canceled before there was an answer: "
)

// Error is an error for users.
//
// It is immutable; With returns a copy.
type Error struct {
	Code    Code
	Message string
	// Details are for programs. The key "timestamp" is reserved for Time.
	Details map[string]string
	// Time is when the error happened, by the clock of the node where it did.
	Time time.Time
	// RetryAfter is when a busy server wants the call again; 0 if it didn't say.
	RetryAfter time.Duration

	cause error
}

var _ error = (*Error)(nil)

// Errorf returns an error with a code. It formats the message like fmt.Errorf, including %w.
func Errorf(code Code, format string, args ...any) *Error {
	err := fmt.Errorf(format, args...)
	return &Error{Code: code, Message: err.Error(), Time: time.Now(), cause: err}
}

// Error returns the message, without the code.
func (e *Error) Error() string { return e.Message }

// Unwrap returns the wrapped error, or nil.
func (e *Error) Unwrap() error { return e.cause }

// With returns a copy of e with one more detail.
func (e *Error) With(key, value string) *Error {
	c := *e
	c.Details = maps.Clone(e.Details)
	if c.Details == nil {
		c.Details = make(map[string]string, 1)
	}
	c.Details[key] = value
	return &c
}

// GRPCStatus returns the error as a gRPC status. It replaces invalid UTF-8, for example from a
// guest, since gRPC would otherwise drop the details.
func (e *Error) GRPCStatus() *status.Status {
	info := &errdetails.ErrorInfo{
		Reason:   strings.ToValidUTF8(string(e.Code), "\uFFFD"),
		Domain:   errorDomain,
		Metadata: make(map[string]string, len(e.Details)+1),
	}
	for k, v := range e.Details {
		info.Metadata[strings.ToValidUTF8(k, "\uFFFD")] = strings.ToValidUTF8(v, "\uFFFD")
	}
	delete(info.Metadata, timestampKey)
	if !e.Time.IsZero() {
		info.Metadata[timestampKey] = e.Time.UTC().Format(time.RFC3339Nano)
	}
	details := []protoadapt.MessageV1{info}
	if e.RetryAfter > 0 {
		details = append(details, &errdetails.RetryInfo{RetryDelay: durationpb.New(e.RetryAfter)})
	}
	s := status.New(e.Code.grpc(), strings.ToValidUTF8(e.Message, "\uFFFD"))
	if detailed, err := s.WithDetails(details...); err == nil {
		return detailed
	}
	return s
}

// FromError converts any error to an Error. Errors of this package keep their code, whether they
// are from this process or from a call. Plain statuses and well-known errors get the closest code,
// all others INTERNAL_ERROR. If err wraps an Error, the result has the message of err.
//
// FromError(nil) returns nil. A nil *Error inside an error interface is not nil.
func FromError(err error) *Error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*Error](err); ok {
		if e == nil {
			return Errorf(Internal, "a nil *rpc.Error was returned as an error")
		}
		if error(e) == err { //nolint:errorlint // is it the error itself, not: does it wrap it
			return e
		}
		outer := *e
		outer.Message, outer.cause = err.Error(), err
		return &outer
	}
	if inner, ok := errors.AsType[grpcStatus](err); ok {
		if s := inner.GRPCStatus(); s != nil && s.Code() != codes.OK {
			e := fromStatus(s)
			// Without this, the message would be "agent b3: rpc error: code = Unavailable desc =
			// ...".
			e.Message = strings.Replace(err.Error(), inner.Error(), e.Message, 1)
			e.cause = err
			return e
		}
	}
	return fromCause(err)
}

// grpcStatus is implemented by errors that are a gRPC status.
type grpcStatus interface {
	error
	GRPCStatus() *status.Status
}

// CodeOf returns the code of FromError(err), or "" for nil.
func CodeOf(err error) Code {
	if err == nil {
		return ""
	}
	return FromError(err).Code
}

// Retryable reports whether the same call may succeed later without any change by the user.
func Retryable(err error) bool {
	switch CodeOf(err) {
	case NoLeader, StaleLeader, CommunicationFailure:
		return true
	default:
		return RetryAfter(err) > 0
	}
}

// RetryAfter returns when a busy server wants the call again, or 0 if it didn't say.
func RetryAfter(err error) time.Duration {
	if err == nil {
		return 0
	}
	return FromError(err).RetryAfter
}

func (c Code) grpc() codes.Code {
	for _, row := range table {
		if row.ours == c {
			return row.grpc
		}
	}
	return codes.Unknown
}

func (c Code) known() bool { return c.grpc() != codes.Unknown }

func plainCode(c codes.Code) Code {
	for _, row := range table {
		if row.grpc == c {
			return row.ours
		}
	}
	return Internal
}

func fromCause(err error) *Error {
	e := &Error{Code: Internal, Message: err.Error(), Time: time.Now(), cause: err}
	// Check this before the table, since a dial that timed out is also a context.DeadlineExceeded.
	if _, ok := errors.AsType[*net.OpError](err); ok {
		e.Code = CommunicationFailure
		return e
	}
	for _, row := range causes {
		if errors.Is(err, row.err) {
			e.Code = row.ours
			e.Message = row.says + e.Message
			return e
		}
	}
	// Errors of files implement net.Error too.
	_, file := errors.AsType[*fs.PathError](err)
	_, link := errors.AsType[*os.LinkError](err)
	if _, ok := errors.AsType[net.Error](err); ok && !file && !link {
		e.Code = CommunicationFailure
	}
	return e
}

// errorInfo returns the ErrorInfo that identifies a status as ours, or nil.
func errorInfo(s *status.Status) *errdetails.ErrorInfo {
	for _, d := range s.Details() {
		if info, ok := d.(*errdetails.ErrorInfo); ok && info.GetDomain() == errorDomain {
			return info
		}
	}
	return nil
}

func fromStatus(s *status.Status) *Error {
	if e := unknownMethod(s); e != nil {
		return e
	}
	e := &Error{Code: plainCode(s.Code()), Message: s.Message(), Time: time.Now()}
	info := errorInfo(s)
	if info == nil {
		e.Message = plainMessage(s)
		return e
	}
	for _, d := range s.Details() {
		if retry, ok := d.(*errdetails.RetryInfo); ok {
			e.RetryAfter = retry.GetRetryDelay().AsDuration()
		}
	}
	e.Details = maps.Clone(info.GetMetadata())
	if stamp, ok := e.Details[timestampKey]; ok {
		delete(e.Details, timestampKey)
		if t, err := time.Parse(time.RFC3339Nano, stamp); err == nil {
			e.Time = t
		}
	}
	if c := Code(info.GetReason()); c.known() {
		e.Code = c
		return e
	}
	// The code is from a newer version. The gRPC code still gives a similar one.
	return e.With("reason", info.GetReason())
}

// plainMessage returns a readable message for a status that gRPC itself created.
func plainMessage(s *status.Status) string {
	msg := s.Message()
	switch s.Code() {
	case codes.Unavailable:
		// connection error: desc = "transport: Error while dialing: dial tcp 127.0.0.1:7401:
		// connect: connection refused"
		if _, dial, ok := strings.Cut(msg, "Error while dialing: "); ok {
			return "the node cannot be reached: " + strings.TrimSuffix(dial, `"`)
		}
		return "the connection to the node broke: " + msg
	case codes.DeadlineExceeded:
		return inTime + msg
	case codes.Canceled:
		return givenUp + msg
	default:
		if msg == "" {
			return "the node answered " + s.Code().String() + " without a message"
		}
		return msg
	}
}
