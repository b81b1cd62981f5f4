package provider

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/logging/tracing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Calls from other nodes are checked like those of local guests, by a session with the one grant
// that allows the call. They only reach providers of this node, so nodes that disagree can't
// forward a call in circles.

// here is a directory of this node's providers only.
type here struct{ *Host }

// Find implements [capability.Directory].
func (h here) Find(c capability.Call) (any, error) {
	e, err := h.find(c, c.Grant.GetProviderType())
	if err != nil {
		return nil, err
	}
	if e.here == nil && !h.leads(e) {
		return nil, h.elsewhere(e)
	}
	return drivers[e.def.Type].local(h.Host, e, c)
}

// quiet is an observer that only records traces. The guest's node counts the call.
type quiet struct{}

// Calling implements [capability.Observer].
func (quiet) Calling(ctx context.Context, providerType, operation string) context.Context {
	ctx, _ = tracing.Start(ctx, providerType+" "+operation) // Called ends it
	return ctx
}

// Called implements [capability.Observer].
func (quiet) Called(ctx context.Context, _, _, _ string, status capability.Status, _ time.Duration) {
	if status != capability.OK {
		tracing.Fail(ctx, status.String(), "")
	}
	trace.SpanFromContext(ctx).End()
}

func (quiet) Denied(capability.Caller, string, string, *capability.Error)                  {}
func (quiet) Failed(capability.Caller, string, *capability.HTTPRequest, *capability.Error) {}
func (quiet) Dropped(capability.Caller)                                                    {}

// callOf returns the call of a guest on another node, unless it is forged.
func (h *Host) callOf(ctx context.Context, c *pb.CapabilityCaller) (capability.Call, error) {
	call, err := callOf(c)
	if err == nil && h.cfg.Allow != nil {
		err = h.cfg.Allow(ctx, c)
	}
	return call, err
}

// Invoke makes a call for a guest on another node.
func (h *Host) Invoke(ctx context.Context, req *pb.InvokeCapabilityRequest) (*pb.InvokeCapabilityResponse, error) {
	c, err := h.callOf(ctx, req.GetCaller())
	if err != nil {
		return nil, toWire(err)
	}
	if h.cfg.Keys != nil && len(req.GetCallId()) > 0 {
		ctx = h.cfg.Keys.WithCallID(ctx, req.GetCallId())
	}
	resp, err := h.invoke(ctx, c, req)
	if err != nil {
		return nil, h.refusal(err, c)
	}
	return resp, nil
}

// invocation is an operation of a guest on another node.
type invocation struct {
	host    *Host
	call    capability.Call
	session *capability.Session // with the grant of the call
	id      string              // of the capability
	req     *pb.InvokeCapabilityRequest
	resp    *pb.InvokeCapabilityResponse
}

// invoke offers an operation to all drivers. The session rejects one of another type than the
// grant's.
func (h *Host) invoke(
	ctx context.Context, c capability.Call, req *pb.InvokeCapabilityRequest,
) (*pb.InvokeCapabilityResponse, error) {
	s := capability.NewSession(*c.Caller, []*capability.Grant{c.Grant}, here{h}, quiet{})
	defer s.Close()
	in := &invocation{host: h, call: c, session: s, id: c.Grant.GetCapabilityId(), req: req, resp: &pb.InvokeCapabilityResponse{}}
	for _, d := range drivers {
		if d.serve == nil {
			continue
		}
		if known, err := d.serve(ctx, in); known {
			return in.resp, err
		}
	}
	return nil, capability.Errorf(
		capability.InvalidRequest, "node %s doesn't know this operation; the calling node may have a newer version",
		h.cfg.NodeName,
	)
}

// refusal converts an error for the other node. If the provider's data is replicated and another
// node leads its group, it adds that node's id.
func (h *Host) refusal(err error, c capability.Call) *rpc.Error {
	wire := toWire(err)
	e, _ := h.find(c, c.Grant.GetProviderType())
	if e == nil || capability.FromError(err).Status != capability.Unavailable {
		return wire
	}
	if leader, self := h.leaderOf(e); leader != "" && !self {
		wire = wire.With(detailLeader, leader)
	}
	return wire
}
