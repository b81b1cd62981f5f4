package provider

import (
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Details of errors between nodes.
const (
	detailStatus = "capability_status" // the [capability.Status]
	detailReason = "http_reason"       // the [capability.Reason]
	detailLeader = "replica_leader"    // id of the node that leads the replicated keys or databases
)

// wireCodes has the API error code of each status.
var wireCodes = map[capability.Status]rpc.Code{
	capability.InvalidRequest: rpc.InvalidRequest, capability.UnknownGrant: rpc.CapabilityNotFound,
	capability.PermissionDenied: rpc.PermissionDenied,
	capability.Unavailable:      rpc.ProviderUnavailable, capability.Timeout: rpc.Timeout, capability.NotFound: rpc.InvalidRequest,
	capability.Conflict: rpc.InvalidRequest, capability.Exhausted: rpc.ResourceExhausted,
	capability.Internal: rpc.Internal, capability.Interrupted: rpc.Timeout,
}

// toWire converts an error for the node of the guest. err must not be nil.
func toWire(err error) *rpc.Error {
	e := capability.FromError(err)
	wire := rpc.Errorf(wireCodes[e.Status], "%w", e).With(detailStatus, e.Status.String())
	if e.Reason != "" {
		wire = wire.With(detailReason, string(e.Reason))
	}
	return wire
}

// fromWire converts an error from another node. answered is false if the provider may not have
// received the call, or may have carried it out.
func fromWire(err error) (e *capability.Error, answered bool) {
	if err == nil {
		return nil, true
	}
	wire := rpc.FromError(err)
	if word, ok := wire.Details[detailStatus]; ok {
		s, _ := capability.StatusOf(word)
		return capability.Errorf(s, "%s", wire.Message).Because(capability.Reason(wire.Details[detailReason])), true
	}
	switch wire.Code {
	case rpc.Timeout:
		return capability.Errorf(capability.Timeout, "%s", wire.Message), false
	case rpc.InvalidRequest:
		return capability.Errorf(capability.InvalidRequest, "%s", wire.Message), true
	}
	return capability.Errorf(capability.Unavailable, "%s", wire.Message), false
}

// unsent reports whether a failed call was never sent.
func unsent(err error) bool {
	return status.Code(err) == codes.Unavailable && (strings.Contains(
		err.Error(), "Error while dialing",
	) || strings.Contains(err.Error(), "connection refused"))
}

// callerOf returns the wire message of a caller.
func callerOf(c capability.Call) *pb.CapabilityCaller {
	return &pb.CapabilityCaller{
		InstanceId: c.Caller.InstanceID, Name: c.Caller.Name, App: c.Caller.App, Grant: c.Grant,
		PrivateSubjects: c.Caller.PrivateSubjects, Process: c.Caller.Process, Writer: c.Caller.Writer,
	}
}

// callOf returns the call that a wire message describes.
func callOf(c *pb.CapabilityCaller) (capability.Call, error) {
	if c.GetInstanceId() == "" || c.GetName() == "" || c.GetGrant() == nil {
		return capability.Call{}, capability.Errorf(capability.InvalidRequest, "the call has no caller or grant")
	}
	caller := &capability.Caller{
		InstanceID: c.GetInstanceId(), Name: c.GetName(), App: c.GetApp(), PrivateSubjects: c.GetPrivateSubjects(),
		Process: c.GetProcess(), Writer: c.GetWriter(),
	}
	return capability.Call{Caller: caller, Grant: c.GetGrant()}, nil
}
