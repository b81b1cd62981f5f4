package rpc

import (
	"context"
	"crypto/tls"
	"fmt"
	"path"
	"slices"
	"strings"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/tap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// Caller is who makes a call.
type Caller struct {
	Node *identity.Node // nil if the caller is a user
	User *pb.User       // nil if the caller is a node
	role pb.Caller

	local bool // uses the node's socket
	self  bool // is the called node
}

// String describes the caller for logs and errors.
func (c Caller) String() string {
	switch {
	case c.User != nil:
		return fmt.Sprintf("user %q with role %s", c.User.GetName(), c.User.GetRole())
	case c.Node != nil:
		return fmt.Sprintf("node %s with role %s", c.Node.ID, c.Node.Role)
	}
	return "a caller without a token"
}

type callerKey struct{}

// CallerOf returns who makes the call with this context. ok is false without authentication.
func CallerOf(ctx context.Context) (c Caller, ok bool) {
	c, ok = ctx.Value(callerKey{}).(Caller)
	return c, ok
}

// RoleOf returns the kind of caller that a user's role stands for.
func RoleOf(name string) pb.Caller {
	switch name {
	case "viewer":
		return pb.Caller_CALLER_VIEWER
	case "operator":
		return pb.Caller_CALLER_OPERATOR
	case "admin":
		return pb.Caller_CALLER_ADMIN
	}
	return pb.Caller_CALLER_UNSPECIFIED
}

// may reports whether a caller may call a method with these allowed callers.
func (c Caller) may(allowed []pb.Caller) bool {
	return slices.ContainsFunc(allowed, func(a pb.Caller) bool {
		switch a {
		case pb.Caller_CALLER_ANYBODY:
			return true
		case pb.Caller_CALLER_VIEWER, pb.Caller_CALLER_OPERATOR, pb.Caller_CALLER_ADMIN:
			return c.role == pb.Caller_CALLER_VOTER || c.User != nil && c.role >= a
		case pb.Caller_CALLER_NODE:
			return c.Node != nil
		case pb.Caller_CALLER_VOTER:
			return c.role == pb.Caller_CALLER_VOTER
		case pb.Caller_CALLER_LOCAL:
			return c.local
		}
		return false
	})
}

// Access configures who may call a server.
type Access struct {
	// Self is this node. Its socket's callers count as the node itself.
	Self identity.Node
	// Session finds the user with a token. It returns an error with the code UNAUTHENTICATED if there
	// is none. The context that it returns ends with ctx, or when the token is no longer valid; then
	// its cause is an [Error].
	Session func(ctx context.Context, token string) (context.Context, *pb.User, error)
	// Scope is required if Session can return users with apps.
	Scope Scope
	// Revoked reports whether a node's certificates are no longer valid. It also ends the use of
	// connections that are already open.
	Revoked func(nodeID string) bool
	// Audit is called after each call that changes something, and for each refused one of a known
	// caller; nil for nothing.
	Audit func(context.Context, Audited)
	// Refused is called for each refused call, also of strangers, who can make any number of them;
	// nil for nothing.
	Refused func(context.Context, Audited)
}

// gate rejects calls whose callers are not allowed.
type gate struct {
	cfg     Access
	allowed map[string][]pb.Caller // by full method name
}

// allowedCallers returns the allowed callers of all methods.
func allowedCallers() map[string][]pb.Caller {
	all := map[string][]pb.Caller{
		"/grpc.health.v1.Health/Check":                                   {pb.Caller_CALLER_ANYBODY},
		"/grpc.health.v1.Health/Watch":                                   {pb.Caller_CALLER_ANYBODY},
		"/grpc.health.v1.Health/List":                                    {pb.Caller_CALLER_ANYBODY},
		"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo":      {pb.Caller_CALLER_VIEWER},
		"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo": {pb.Caller_CALLER_VIEWER},
	}
	for name, method := range ourMethods() {
		all[name], _ = proto.GetExtension(method.Options(), pb.E_Callers).([]pb.Caller)
	}
	return all
}

// ourMethods returns the methods of our services by their full names, "/package.Service/Method".
func ourMethods() map[string]protoreflect.MethodDescriptor {
	all := map[string]protoreflect.MethodDescriptor{}
	protoregistry.GlobalFiles.RangeFilesByPackage("wasmatrix.v1", func(file protoreflect.FileDescriptor) bool {
		for s := range file.Services().Len() {
			service := file.Services().Get(s)
			for m := range service.Methods().Len() {
				method := service.Methods().Get(m)
				all[fmt.Sprintf("/%s/%s", service.FullName(), method.Name())] = method
			}
		}
		return true
	})
	return all
}

// admit returns a context with the caller, or an error if the caller may not call the method. gRPC
// calls it before it reads the request, so strangers can't fill the memory.
func (g *gate) admit(ctx context.Context, call *tap.Info) (context.Context, error) {
	session, end := context.WithCancel(ctx)
	admitted, err := g.check(session, call)
	if err != nil {
		end() // gRPC never ends the context of a refused call
		return nil, err
	}
	context.AfterFunc(ctx, end)
	return admitted, nil
}

func (g *gate) check(ctx context.Context, call *tap.Info) (context.Context, error) {
	ctx, c, err := g.callerOf(ctx, call.Header)
	allowed, method := g.allowed[call.FullMethodName], path.Base(call.FullMethodName)
	switch {
	case err != nil:
	case c.may(allowed):
		return context.WithValue(ctx, callerKey{}, c), nil
	case c.User == nil && c.Node == nil:
		err = Errorf(Unauthenticated, "this cluster needs a token: sign in with `wasmatrix login`, or use --token")
	case slices.Contains(allowed, pb.Caller_CALLER_LOCAL):
		err = Errorf(PermissionDenied, "%s may not call %s, which works only on the node's own host: run the command there without "+
			"--addr and --token, as the user who runs the node", c, method)
	default:
		err = Errorf(PermissionDenied, "%s may not call %s; allowed: %s", c, method, describe(allowed))
	}
	g.cfg.reportRefusal(ctx, Audited{Caller: c, Method: method, Addr: AddrOf(ctx), Err: err})
	return nil, FromError(err).GRPCStatus().Err()
}

func (a *Access) reportRefusal(ctx context.Context, call Audited) {
	if a.Audit != nil && (call.Caller.User != nil || call.Caller.Node != nil) { // strangers could flood the log
		a.Audit(ctx, call)
	}
	if a.Refused != nil && CodeOf(call.Err) != NoLeader { // without a leader, nobody knows yet who calls
		a.Refused(ctx, call)
	}
}

func describe(allowed []pb.Caller) string {
	var names []string
	for _, a := range allowed {
		names = append(names, strings.ToLower(strings.TrimPrefix(a.String(), "CALLER_")))
	}
	return strings.Join(names, ", ")
}

// callerOf returns who makes a call, and a context that ends when a user no longer may. A node that
// forwards a call adds the user's token.
func (g *gate) callerOf(ctx context.Context, header metadata.MD) (context.Context, Caller, error) {
	if token := header.Get(tokenHeader); len(token) > 0 {
		ctx, user, err := g.cfg.Session(ctx, strings.TrimPrefix(token[0], "Bearer "))
		if err != nil {
			return ctx, Caller{}, err
		}
		return ctx, Caller{User: user, role: RoleOf(user.GetRole())}, nil
	}
	node, err := g.nodeOf(ctx)
	node.self = node.Node != nil && node.Node.ID == g.cfg.Self.ID
	return ctx, node, err
}

// nodeOf returns the node that makes a call, if it is one.
func (g *gate) nodeOf(ctx context.Context) (Caller, error) {
	from, ok := peer.FromContext(ctx)
	if !ok {
		return Caller{}, nil
	}
	switch info := from.AuthInfo.(type) {
	case localInfo:
		self := callerFrom(g.cfg.Self)
		self.local = true
		return self, nil
	case credentials.TLSInfo:
		node, ok := identity.PeerOf(info.State)
		if ok && g.cfg.Revoked != nil && g.cfg.Revoked(node.ID) {
			return Caller{Node: &node}, Errorf(Unauthenticated, "node %s: %w", node.ID, identity.ErrRevoked)
		}
		if ok {
			return callerFrom(node), nil
		}
	}
	return Caller{}, nil
}

func callerFrom(node identity.Node) Caller {
	if node.Role == identity.Voter {
		return Caller{Node: &node, role: pb.Caller_CALLER_VOTER}
	}
	return Caller{Node: &node, role: pb.Caller_CALLER_NODE}
}

// IsVoter reports whether the caller is a node whose certificate lets it vote.
func (c Caller) IsVoter() bool { return c.Node != nil && c.role == pb.Caller_CALLER_VOTER }

// OnlyNode returns an error if a call comes from another node than the given one. Nodes that may
// vote can act for others.
func OnlyNode(ctx context.Context, nodeID string) error {
	c, authenticated := CallerOf(ctx)
	if !authenticated || c.Node == nil || c.role == pb.Caller_CALLER_VOTER || c.Node.ID == nodeID {
		return nil
	}
	return Errorf(PermissionDenied, "%s can't act for node %s", c, nodeID)
}

// AddrOf returns the address that a call comes from.
func AddrOf(ctx context.Context) string {
	from, ok := peer.FromContext(ctx)
	if !ok || from.Addr == nil {
		return ""
	}
	return from.Addr.String()
}

// ConnectionOf returns the TLS connection of a call. ok is false without TLS.
func ConnectionOf(ctx context.Context) (state tls.ConnectionState, ok bool) {
	from, _ := peer.FromContext(ctx)
	if from == nil {
		return state, false
	}
	info, ok := from.AuthInfo.(credentials.TLSInfo)
	return info.State, ok && info.State.HandshakeComplete
}
