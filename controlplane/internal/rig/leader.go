package rig

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/scope"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// Leader is a leader that stores metadata and asks for proofs, and is called through gRPC.
type Leader struct {
	T *testing.T
	// Raft and Others are set by [Leader.WithShop].
	Raft   *DeposableCluster
	Others *OtherNodes

	view     *view.View
	term     *leadership.Term
	register func(grpc.ServiceRegistrar)
	node     identity.Node // the caller, unless user is set
	user     *pb.User
}

// NewLeader prepares a leader of [FourNodes], and gives it the secret "key". The older nodes
// haven't returned from an upgrade. register adds the services of the leader, and may be nil.
func NewLeader(t *testing.T, v *view.View, l *Lead, register func(grpc.ServiceRegistrar), older ...string) Leader {
	t.Helper()
	r := Leader{T: t, view: v, term: l.Term, register: register, node: identity.Node{ID: "me", Role: identity.Voter}}
	c := SurroundingsOf(v).Cluster.(Cluster)
	SurroundingsOf(v).Cluster = StoringCluster{c, func(cmd *pb.Command) { Write(t, v.FSM, cmd) }}
	r.Put(raftfsm.PutSecret(&pb.Secret{Name: "key", Value: "value"}))
	for _, m := range c.Nodes {
		r.Install(m.NodeID, !slices.Contains(older, m.NodeID))
	}
	l.Notary.AdoptAll(time.Now())
	return r
}

// WithShop adds the app shop with the secret shop.KEY, and the preview shop-1 without a release. It
// also lets the other nodes answer calls.
func (r Leader) WithShop() Leader {
	r.T.Helper()
	around := SurroundingsOf(r.view)
	r.Raft = &DeposableCluster{StoringCluster: around.Cluster.(StoringCluster), VoterIDs: []string{"me"}}
	r.Others = &OtherNodes{Ledger: r.view.Ledger}
	r.Raft.Deposed = &atomic.Bool{}
	around.Cluster, around.Dial = r.Raft, func(string, string) (rpc.Conn, error) { return r.Others, nil }
	for _, n := range r.view.FSM.Nodes() {
		n = proto.CloneOf(n)
		n.Capabilities = append(feature.Names(), capability.Types()...)
		Write(r.T, r.view.FSM, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: n}}})
	}
	r.Put(raftfsm.PutRelease(ReleaseOf(SpecOf("shop"))))
	r.Put(raftfsm.PutSecret(&pb.Secret{Name: "shop.KEY", Value: "value"}))
	r.PutPreview(pb.Preview_STATE_READY)
	return r
}

// Install gives a node the current version, or one that knows no proofs.
func (r Leader) Install(nodeID string, current bool) {
	node, _ := r.view.FSM.Node(nodeID)
	node = proto.CloneOf(node)
	node.Capabilities = []string{"secrets"}
	if current {
		node.Capabilities = feature.Names()
	}
	Write(r.T, r.view.FSM, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: node}}})
}

// Reports lets a node report an instance that needs the secret, and so did its previous version.
func (r Leader) Reports(nodeID string, signed bool) *pb.Instance {
	i := Once(nodeID, 1, 10)
	i.Spec.Name, i.Spec.OnPartition, i.Spec.Secrets = "shop.web", pb.OnPartition_ON_PARTITION_KEEP, map[string]string{"KEY": "key"}
	i.Spec.Previous = proto.CloneOf(i.GetSpec())
	i.Spec.Previous.Args, i.Spec.UpdateId = []string{"earlier"}, OnceID
	if signed {
		i.Proof = r.term.Plans.Sign(i, nil)
	}
	r.view.Ledger.Heard(i)
	return i
}

// Put stores the result of a function of package raftfsm.
func (r Leader) Put(cmd *pb.Command, err error) {
	r.T.Helper()
	if err := r.term.Apply(cmd, err); err != nil {
		r.T.Fatal(err)
	}
}

// PutPreview stores the preview shop-1 in a state.
func (r Leader) PutPreview(state pb.Preview_State) {
	r.Put(raftfsm.PutPreview(&pb.Preview{PreviewId: OnceID, App: "shop-1", Of: "shop", State: state}))
}

// Runs lets n1 report a proven instance, and returns its id.
func (r Leader) Runs(spec *pb.InstanceSpec, grants ...*pb.Grant) string {
	i := Instance(uuid.NewString(), "n1", 1, 1, Running)
	i.Spec, i.Grants = fact.WithDefaults(spec), grants
	i.Spec.App = fact.AppOf(spec.GetName())
	i.Proof = r.term.Plans.Sign(i, nil)
	r.view.Ledger.Heard(i)
	return i.GetInstanceId()
}

// AsUser returns the leader as a user calls it, whose token may be limited to apps.
func (r Leader) AsUser(role string, apps ...string) Leader {
	r.user = &pb.User{Name: "otto", Role: role, Apps: apps}
	return r
}

// AsAgent returns the leader as a node with the role agent calls it.
func (r Leader) AsAgent(nodeID string) Leader {
	r.node = identity.Node{ID: nodeID, Role: identity.Agent}
	return r
}

// Open begins a call of the method that a request is named after.
func (r Leader) Open(req proto.Message) grpc.ClientStream {
	session := func(ctx context.Context, _ string) (context.Context, *pb.User, error) { return ctx, r.user, nil }
	g := rpc.NewServer(rpc.ServerConfig{
		Access: &rpc.Access{Self: r.node, Session: session, Scope: scope.Calls{Metadata: r.view.FSM}},
	})
	r.register(g)
	ctx, method := r.T.Context(), strings.TrimSuffix(string(proto.MessageName(req).Name()), "Request")
	for service, info := range g.GetServiceInfo() {
		if slices.ContainsFunc(info.Methods, func(m grpc.MethodInfo) bool { return m.Name == method }) {
			method = "/" + service + "/" + method
		}
	}
	if r.user != nil {
		ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer token")
	}
	stream, err := DialServed(r.T, g).NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if err != nil {
		r.T.Fatal(err)
	}
	return stream
}

// Call sends the messages of one call, and returns its error.
func (r Leader) Call(messages ...proto.Message) error {
	stream := r.Open(messages[0])
	for _, m := range messages {
		_ = stream.SendMsg(m) // RecvMsg returns the error
	}
	err := stream.CloseSend()
	for err == nil {
		err = stream.RecvMsg(&emptypb.Empty{})
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// Accepts checks that a call succeeds.
func (r Leader) Accepts(messages ...proto.Message) {
	r.T.Helper()
	if err := r.Call(messages...); err != nil {
		r.T.Errorf("%T: %v", messages[0], err)
	}
}

// Fails checks that a call fails for a reason.
func (r Leader) Fails(reason string, messages ...proto.Message) {
	r.T.Helper()
	if err := r.Call(messages...); err == nil || !strings.Contains(err.Error(), reason) {
		r.T.Errorf("%T: got %v, want an error with %q", messages[0], err, reason)
	}
}

// Refuses checks that a call fails for a reason, and leaves the metadata as it is.
func (r Leader) Refuses(reason string, messages ...proto.Message) {
	r.T.Helper()
	before := r.view.FSM.Metadata()
	r.Fails(reason, messages...)
	if !proto.Equal(before, r.view.FSM.Metadata()) {
		r.T.Errorf("%T has changed the metadata", messages[0])
	}
}

// HasNotCalled checks that the leader has called a method on no other node.
func (r Leader) HasNotCalled(method string) {
	r.T.Helper()
	if HasKey(&r.Others.Called, method) {
		r.T.Errorf("the leader has called %s", method)
	}
}

// ShortTerm returns a function that ends the leader's term.
func (r Leader) ShortTerm() (end func()) {
	r.term.Ctx, end = context.WithCancel(r.term.Ctx)
	return end
}
