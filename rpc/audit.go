package rpc

import (
	"context"
	"path"
	"slices"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Audited is a call that changes something, or a refused one.
type Audited struct {
	Caller Caller
	Method string
	Target string // what the call names: instances, nodes, users or providers
	Addr   string // where it comes from; only for refused calls
	Err    error  // nil if the call succeeded
}

// auditor reports the calls of users that change something, on the node that serves them.
type auditor struct {
	report  func(context.Context, Audited)
	allowed map[string][]pb.Caller // by full method name
}

func newAuditor(report func(context.Context, Audited)) *auditor {
	return &auditor{report: report, allowed: allowedCallers()}
}

// served reports a call if a user asked for a change. Nodes also make some of these calls, for
// example to copy modules.
func (a *auditor) served(ctx context.Context, method string, req any, err error) {
	if method == pb.AppService_ContinueExec_FullMethodName { // it polls; StartExec is reported
		return
	}
	caller, ok := CallerOf(ctx)
	allowed := a.allowed[method]
	changes := slices.ContainsFunc(allowed, func(c pb.Caller) bool {
		return c == pb.Caller_CALLER_OPERATOR || c == pb.Caller_CALLER_ADMIN || c == pb.Caller_CALLER_LOCAL
	})
	if ok && changes && (caller.User != nil || !slices.Contains(allowed, pb.Caller_CALLER_NODE)) {
		a.report(ctx, Audited{Caller: caller, Method: path.Base(method), Target: targetOf(req), Err: err})
	}
}

func (a *auditor) unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	resp, err := handler(ctx, req)
	a.served(ctx, info.FullMethod, req, err)
	return resp, err
}

func (a *auditor) stream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	named := &namedStream{ServerStream: ss}
	err := handler(srv, named)
	a.served(ss.Context(), info.FullMethod, named.first.Load(), err)
	return err
}

// namedStream keeps the first request of a stream, which names what the call is about.
type namedStream struct {
	grpc.ServerStream

	first atomic.Value
}

func (s *namedStream) RecvMsg(m any) error {
	err := s.ServerStream.RecvMsg(m)
	if err == nil && s.first.Load() == nil { // later ones may be received into another type
		s.first.Store(m)
	}
	return err
}

// naming are the fields of requests that name something. The others may contain secrets.
var naming = []protoreflect.Name{
	"app", "spec", "update", "ref", "refs", "node", "node_id", "name", "role", "instance_id", "instance_ids", "provider_id", "hash",
	"database", "target", "range", "bucket", "component", "release",
}

// targetOf returns what a request names, such as "name=web node=n1".
func targetOf(req any) string {
	m, ok := req.(proto.Message)
	if !ok {
		return ""
	}
	return strings.Join(namesIn(m.ProtoReflect()), " ")
}

func namesIn(m protoreflect.Message) (names []string) {
	for _, name := range naming {
		field := m.Descriptor().Fields().ByName(name)
		if field == nil || !m.Has(field) {
			continue
		}
		value := m.Get(field)
		switch {
		case field.IsList() && field.Kind() == protoreflect.StringKind:
			for n := range min(value.List().Len(), 10) {
				names = append(names, string(name)+"="+value.List().Get(n).String())
			}
		case field.Kind() == protoreflect.StringKind:
			names = append(names, string(name)+"="+value.String())
		case field.Kind() == protoreflect.MessageKind && !field.IsList() && !field.IsMap():
			names = append(names, namesIn(value.Message())...)
		}
	}
	return names
}
