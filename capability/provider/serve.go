package provider

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/tracing"
)

// Calls from other nodes are checked like those of local guests, by a session with the one grant
// that allows the call. They only reach providers of this node, so nodes that disagree can't
// forward a call in circles.

// here is a directory of this node's providers only.
type here struct{ *Host }

// KV implements [capability.Directory].
func (h here) KV(c capability.Call) (capability.KV, error) {
	e, err := h.find(c, capability.TypeKV)
	if err != nil {
		return nil, err
	}
	kv, err := h.localKV(e)
	if kv == nil && err == nil {
		return nil, h.elsewhere(e)
	}
	return kv, err
}

// HTTP implements [capability.Directory].
func (h here) HTTP(c capability.Call) (capability.HTTP, error) {
	if err := h.isHere(c, capability.TypeHTTP); err != nil {
		return nil, err
	}
	return h.Host.HTTP(c)
}

// Messaging implements [capability.Directory].
func (h here) Messaging(c capability.Call) (capability.Messaging, error) {
	if err := h.isHere(c, capability.TypeMessaging); err != nil {
		return nil, err
	}
	return h.Host.Messaging(c)
}

func (h here) isHere(c capability.Call, providerType string) error {
	e, err := h.find(c, providerType)
	if err == nil && e.here == nil {
		return h.elsewhere(e)
	}
	return err
}

func (h here) elsewhere(e *entry) error {
	return capability.Errorf(capability.Unavailable, "node %s doesn't run provider %q", h.cfg.NodeName, e.def.ID)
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

func (h *Host) invoke(
	ctx context.Context, c capability.Call, req *pb.InvokeCapabilityRequest,
) (*pb.InvokeCapabilityResponse, error) {
	id := c.Grant.GetCapabilityId()
	s := capability.NewSession(*c.Caller, []*capability.Grant{c.Grant}, here{h}, quiet{})
	defer s.Close()
	resp := &pb.InvokeCapabilityResponse{}
	switch op := req.GetOperation().(type) {
	case *pb.InvokeCapabilityRequest_KvGet:
		return resp, h.get(ctx, s, id, op.KvGet, resp)
	case *pb.InvokeCapabilityRequest_KvSet:
		o := capability.SetOptions{TTL: op.KvSet.GetTtl().AsDuration(), IfRevision: op.KvSet.IfRevision}
		revision, err := s.Set(ctx, id, op.KvSet.GetBucket(), string(op.KvSet.GetKey()), op.KvSet.GetValue(), o)
		resp.Result = &pb.InvokeCapabilityResponse_KvWritten{KvWritten: &pb.KVWritten{Revision: revision}}
		return resp, err
	case *pb.InvokeCapabilityRequest_KvDelete:
		existed, err := s.Delete(ctx, id, op.KvDelete.GetBucket(), string(op.KvDelete.GetKey()), op.KvDelete.IfRevision)
		resp.Result = &pb.InvokeCapabilityResponse_KvDeleted{KvDeleted: &pb.KVDeleted{Existed: existed}}
		return resp, err
	case *pb.InvokeCapabilityRequest_KvIncrement:
		sum, err := s.Increment(ctx, id, op.KvIncrement.GetBucket(), string(op.KvIncrement.GetKey()), op.KvIncrement.GetBy())
		resp.Result = &pb.InvokeCapabilityResponse_KvIncremented{KvIncremented: &pb.KVIncremented{Value: sum}}
		return resp, err
	case *pb.InvokeCapabilityRequest_KvList:
		keys, more, err := s.List(
			ctx, id, op.KvList.GetBucket(), string(op.KvList.GetPrefix()), string(op.KvList.GetAfter()),
			int(op.KvList.GetLimit()),
		)
		page := &pb.KVKeys{More: more}
		for _, k := range keys {
			page.Keys = append(page.Keys, []byte(k))
		}
		resp.Result = &pb.InvokeCapabilityResponse_KvKeys{KvKeys: page}
		return resp, err
	case *pb.InvokeCapabilityRequest_Publish:
		resp.Result = &pb.InvokeCapabilityResponse_Published{Published: &pb.Published{}}
		if op.Publish.GetReply() {
			return resp, h.reply(ctx, c, op.Publish)
		}
		return resp, s.Publish(ctx, id, op.Publish.GetSubject(), op.Publish.GetData())
	case *pb.InvokeCapabilityRequest_Request:
		if op.Request.GetTimeout() != nil {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, op.Request.GetTimeout().AsDuration())
			defer cancel()
		}
		answer, err := s.Ask(ctx, id, op.Request.GetSubject(), op.Request.GetData())
		resp.Result = &pb.InvokeCapabilityResponse_Reply{Reply: toMessage(answer)}
		return resp, err
	}
	return nil, capability.Errorf(
		capability.InvalidRequest, "node %s doesn't know this operation; the calling node may have a newer version",
		h.cfg.NodeName,
	)
}

// refusal converts an error for the other node. If the keys are replicated and another node leads
// them, it adds that node's id.
func (h *Host) refusal(err error, c capability.Call) *rpc.Error {
	wire := toWire(err)
	e, _ := h.find(c, capability.TypeKV)
	if e == nil || !e.keys || h.cfg.Keys == nil || capability.FromError(err).Status != capability.Unavailable {
		return wire
	}
	if leader, self := h.cfg.Keys.Leader(); leader != "" && !self {
		wire = wire.With(detailLeader, leader)
	}
	return wire
}
