package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// forwardedHeader marks a call that was forwarded by another node.
const forwardedHeader = "x-wasmatrix-forwarded"

var errLeaderChanged = errors.New("it is no longer the leader")

// forwarder passes calls to the leader. It only needs the names of methods, not their message
// types: emptypb.Empty keeps all fields of a message as unknown fields and sends them on unchanged.
type forwarder struct {
	leader  LeaderFinder
	peers   *Peers
	fault   func(nodeID string) string // may be nil
	methods map[string]bool            // by full name: whether only the leader serves the method
	queries map[string]bool            // by full name: whether a voter may answer while there is no leader
}

func newForwarder(leader LeaderFinder, peers *Peers) *forwarder {
	f := &forwarder{leader: leader, peers: peers, methods: map[string]bool{}, queries: map[string]bool{}}
	for name, method := range ourMethods() {
		f.methods[name], _ = proto.GetExtension(method.Options(), pb.E_OnLeader).(bool)
		f.queries[name], _ = proto.GetExtension(method.Options(), pb.E_FromCopy).(bool)
	}
	return f
}

func (f *forwarder) unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	if !f.methods[info.FullMethod] {
		return handler(ctx, req)
	}
	leader, err := f.target(ctx, info.FullMethod)
	switch {
	case err != nil:
		return nil, err
	case leader.self:
		return handler(ctx, req)
	}
	ctx, done := f.whileLeading(ctx, info.FullMethod, leader)
	defer done()
	if deadline, ok := ctx.Deadline(); ok && leader.fault != "" { // the caller must still be there to learn the cause
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)*9/10)
		defer cancel()
	}
	resp := new(emptypb.Empty)
	if err := leader.conn.Invoke(ctx, info.FullMethod, req, resp); err != nil {
		return nil, forwardError(ctx, leader, err)
	}
	return resp, nil
}

func (f *forwarder) stream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	if !f.methods[info.FullMethod] {
		return handler(srv, ss)
	}
	leader, err := f.target(ss.Context(), info.FullMethod)
	switch {
	case err != nil:
		return err
	case leader.self:
		return handler(srv, ss)
	}
	ctx, done := f.whileLeading(ss.Context(), info.FullMethod, leader)
	defer done()
	cs, err := leader.conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: info.IsClientStream}, info.FullMethod)
	if err != nil {
		return forwardError(ctx, leader, err)
	}
	return relay(ctx, leader, ss, cs, info.IsClientStream)
}

// relay forwards all requests of a call, and then returns all responses. So the client must not
// wait for a response before it has sent its last request.
func relay(ctx context.Context, leader target, ss grpc.ServerStream, cs grpc.ClientStream, several bool) error {
	for more := true; more; {
		req := new(emptypb.Empty)
		err := ss.RecvMsg(req)
		if several && errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		// io.EOF means that the stream has already ended; RecvMsg returns the reason.
		if err = cs.SendMsg(req); err != nil && !errors.Is(err, io.EOF) {
			return forwardError(ctx, leader, err)
		}
		more = several && err == nil
	}
	if err := cs.CloseSend(); err != nil {
		return forwardError(ctx, leader, err)
	}
	for {
		// Use a new message each time, since gRPC may still read one that was sent.
		resp := new(emptypb.Empty)
		err := cs.RecvMsg(resp)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return forwardError(ctx, leader, err)
		}
		if err := ss.SendMsg(resp); err != nil {
			return err
		}
	}
}

// target is the node that serves a call.
type target struct {
	self  bool
	copy  bool // it answers from its copy
	addr  string
	fault string // of the link
	conn  grpc.ClientConnInterface
}

// target returns the leader. Without one, it returns the node that answers queries from its copy.
func (f *forwarder) target(ctx context.Context, method string) (target, error) {
	var (
		nodeID, addr string
		self, ok     bool
	)
	if f.fromCopy(ctx, method) {
		nodeID, addr, self, ok = f.leader.CopyHolder()
	}
	fromCopy := ok
	if !ok {
		nodeID, addr, self, ok = f.leader.Leader()
	}
	switch {
	case !ok:
		if why, knows := f.leader.(interface{ NoLeader() error }); knows {
			return target{}, why.NoLeader()
		}
		return target{}, Errorf(NoLeader, "no leader is known; if that lasts, run wasmatrix operator raft ls")
	case self:
		return target{self: true}, nil
	case len(metadata.ValueFromIncomingContext(ctx, forwardedHeader)) > 0:
		return target{}, Errorf(NoLeader,
			"this node is not the leader, and the request was already forwarded once; try again").With("leader_addr", addr)
	case fromOtherAgent(ctx):
		return target{}, Errorf(NoLeader,
			"this node is not the leader, and forwards no requests of nodes with role agent; try again").With("leader_addr", addr)
	}
	to := target{copy: fromCopy, addr: addr, conn: f.peers.Conn(nodeID, addr)}
	if f.fault != nil {
		to.fault = f.fault(nodeID)
	}
	return to, nil
}

// fromOtherAgent reports whether another node with the role agent calls. The leader would take a
// forwarded call for one of this node, and give it this node's rights.
func fromOtherAgent(ctx context.Context) bool {
	c, _ := CallerOf(ctx)
	return c.Node != nil && !c.IsVoter() && !c.self
}

// fromCopy reports whether a voter may answer a call while there is no leader.
func (f *forwarder) fromCopy(ctx context.Context, method string) bool {
	return f.queries[method] && CopyAccepted(ctx)
}

// whileLeading returns the context for a call to a node. It ends with errLeaderChanged when another
// node is known to be the leader. While there is no leader, the call continues, since the old one
// may be elected again, unless a voter may answer instead. done ends the context and the check.
func (f *forwarder) whileLeading(ctx context.Context, method string, to target) (_ context.Context, done func()) {
	replaceable := !to.copy && f.fromCopy(ctx, method)
	header := []string{forwardedHeader, "1"}
	for _, token := range metadata.ValueFromIncomingContext(ctx, tokenHeader) { // the leader checks it again
		header = append(header, tokenHeader, token)
	}
	if CopyAccepted(ctx) { // this node may still believe in a leader that has lost its majority
		header = append(header, copyHeader, "1")
	}
	ctx, cancel := context.WithCancelCause(metadata.AppendToOutgoingContext(ctx, header...))
	stop := retry.Watch(func() {
		_, now, self, led := f.leader.Leader()
		changed := led && (self || now != to.addr)
		if !changed && replaceable {
			_, _, _, changed = f.leader.CopyHolder()
		}
		if changed {
			cancel(errLeaderChanged)
		}
	})
	return ctx, func() { stop(); cancel(nil) }
}

// forwardError returns the error of a call to the leader. Errors from the leader itself are
// unchanged.
func forwardError(ctx context.Context, leader target, err error) error {
	if s, ok := status.FromError(err); ok && errorInfo(s) != nil {
		return err
	}
	if cause := context.Cause(ctx); errors.Is(cause, errLeaderChanged) {
		err = Errorf(CommunicationFailure, "%w", cause)
	}
	if leader.fault != "" {
		err = fmt.Errorf("%w; %s", err, leader.fault)
	}
	e := FromError(fmt.Errorf("forwarded to the leader at %s: %w", leader.addr, err))
	return e.With("leader_addr", leader.addr)
}
