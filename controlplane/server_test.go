package controlplane

import (
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/scope"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// served is a leader that is called through gRPC. Its cluster has the app shop with the secret
// shop.KEY, and the preview shop-1 without a release.
type served struct {
	notarized

	raft   *deposableCluster
	others *otherNodes
	node   identity.Node // the caller, unless user is set
	user   *pb.User
}

func servesShop(t *testing.T) served {
	t.Helper()
	r := served{notarized: leadsWithOlder(t), node: identity.Node{ID: "me", Role: identity.Voter}}
	around := surroundingsOf(r.s)
	r.raft = &deposableCluster{storingCluster: around.Cluster.(storingCluster), voters: []string{"me"}}
	r.others = &otherNodes{ledger: r.s.ledger}
	r.raft.deposed = &atomic.Bool{}
	around.Cluster, around.dial = r.raft, func(string, string) (rpc.Conn, error) { return r.others, nil }
	for _, n := range r.fsm.Nodes() {
		n = proto.CloneOf(n)
		n.Capabilities = append(feature.Names(), capability.Types()...)
		write(t, r.fsm, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: n}}})
	}
	r.put(raftfsm.PutRelease(releaseOf(specOf("shop"))))
	r.put(raftfsm.PutSecret(&pb.Secret{Name: "shop.KEY", Value: "value"}))
	r.putPreview(pb.Preview_STATE_READY)
	return r
}

func (r served) put(cmd *pb.Command, err error) {
	r.t.Helper()
	if err := r.apply(cmd, err); err != nil {
		r.t.Fatal(err)
	}
}

func (r served) putPreview(state pb.Preview_State) {
	r.put(raftfsm.PutPreview(&pb.Preview{PreviewId: onceID, App: "shop-1", Of: "shop", State: state}))
}

// runs lets n1 report a proven instance, and returns its id.
func (r served) runs(spec *pb.InstanceSpec, grants ...*pb.Grant) string {
	i := instance(uuid.NewString(), "n1", 1, 1, running)
	i.Spec, i.Grants = fact.WithDefaults(spec), grants
	i.Spec.App = fact.AppOf(spec.GetName())
	i.Proof = r.plans.Sign(i, nil)
	r.s.ledger.Heard(i)
	return i.GetInstanceId()
}

func (r served) asUser(role string, apps ...string) served {
	r.user = &pb.User{Name: "otto", Role: role, Apps: apps}
	return r
}

func (r served) asAgent(nodeID string) served {
	r.node = identity.Node{ID: nodeID, Role: identity.Agent}
	return r
}

// open begins a call of the method that a request is named after.
func (r served) open(req proto.Message) grpc.ClientStream {
	session := func(ctx context.Context, _ string) (context.Context, *pb.User, error) { return ctx, r.user, nil }
	g := rpc.NewServer(rpc.ServerConfig{Access: &rpc.Access{Self: r.node, Session: session, Scope: scope.Calls{Metadata: r.fsm}}})
	r.s.Register(g)
	ctx, method := r.t.Context(), strings.TrimSuffix(string(proto.MessageName(req).Name()), "Request")
	for service, info := range g.GetServiceInfo() {
		if slices.ContainsFunc(info.Methods, func(m grpc.MethodInfo) bool { return m.Name == method }) {
			method = "/" + service + "/" + method
		}
	}
	if r.user != nil {
		ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer token")
	}
	stream, err := dialServed(r.t, g).NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if err != nil {
		r.t.Fatal(err)
	}
	return stream
}

// call sends the messages of one call, and returns its error.
func (r served) call(messages ...proto.Message) error {
	stream := r.open(messages[0])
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

func (r served) accepts(messages ...proto.Message) {
	r.t.Helper()
	if err := r.call(messages...); err != nil {
		r.t.Errorf("%T: %v", messages[0], err)
	}
}

func (r served) fails(reason string, messages ...proto.Message) {
	r.t.Helper()
	if err := r.call(messages...); err == nil || !strings.Contains(err.Error(), reason) {
		r.t.Errorf("%T: got %v, want an error with %q", messages[0], err, reason)
	}
}

// refuses checks that a call fails for a reason, and leaves the metadata as it is.
func (r served) refuses(reason string, messages ...proto.Message) {
	r.t.Helper()
	before := r.fsm.Metadata()
	r.fails(reason, messages...)
	if !proto.Equal(before, r.fsm.Metadata()) {
		r.t.Errorf("%T has changed the metadata", messages[0])
	}
}

func (r served) hasNotCalled(method string) {
	r.t.Helper()
	if hasKey(&r.others.called, method) {
		r.t.Errorf("the leader has called %s", method)
	}
}

// shortTerm returns a function that ends the leader's term.
func (r served) shortTerm() (end func()) {
	r.ctx, end = context.WithCancel(r.ctx)
	return end
}

// deposableCluster also fails Raft's own checks once its leader is deposed.
type deposableCluster struct {
	storingCluster

	voters []string
	full   atomic.Bool // the log takes no entries

	barriers atomic.Int32
}

func (c *deposableCluster) Apply(ctx context.Context, cmd *pb.Command) error {
	if c.full.Load() {
		return errors.New("the disk is full")
	}
	return c.storingCluster.Apply(ctx, cmd)
}

func (c *deposableCluster) Voters() []string { return c.voters }

func (c *deposableCluster) Barrier(ctx context.Context) error {
	c.barriers.Add(1)
	return c.VerifyLeader(ctx)
}

func (c *deposableCluster) VerifyLeader(ctx context.Context) error {
	return votingCluster{deposed: c.deposed.Load()}.VerifyLeader(ctx)
}

// otherNodes answers the leader's calls. Most of them get an empty response.
type otherNodes struct {
	ledger    *ledger.Ledger
	databases sync.Map // by name, the app that has created it
	dropped   sync.Map // the ids of instances that their agents no longer have
	called    sync.Map // the names of methods
	answers   sync.Map // responses, by the names of their types
	down      atomic.Bool
	onCall    func() // may be nil
}

// answer sets the response to all calls that have a response of this type.
func (o *otherNodes) answer(resp proto.Message) { o.answers.Store(proto.MessageName(resp), resp) }

func (o *otherNodes) Invoke(_ context.Context, method string, req, resp any, _ ...grpc.CallOption) error {
	if o.onCall != nil {
		o.onCall()
	}
	if o.down.Load() {
		return errors.New("it is down")
	}
	o.called.Store(path.Base(method), true)
	if answer, ok := o.answers.Load(proto.MessageName(resp.(proto.Message))); ok {
		proto.Merge(resp.(proto.Message), answer.(proto.Message))
		return nil
	}
	switch req := req.(type) {
	case *pb.CompareDatabasesRequest:
		resp := resp.(*pb.CompareDatabasesResponse)
		resp.Now = timestamppb.Now()
		for name, app := range o.databases.Range {
			if app == req.GetApp() {
				resp.Databases = append(resp.Databases, &pb.DatabaseComparison{ProviderId: "sql", Name: name.(string)})
			}
		}
	case *pb.DeleteDatabaseRequest:
		o.databases.Delete(req.GetDatabase())
	case *pb.QueryInstanceRequest:
		resp.(*pb.QueryInstanceResponse).Instance = o.ledger.Get(req.GetRef())
	case *pb.NodeAgentServiceQueryInstanceRequest:
		dropped := func(i *pb.Instance) bool { return hasKey(&o.dropped, i.GetInstanceId()) }
		resp.(*pb.NodeAgentServiceQueryInstanceResponse).Instances = slices.DeleteFunc(o.ledger.All(), dropped)
	}
	return nil
}

func (*otherNodes) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, errors.New("nobody serves streams")
}

func (*otherNodes) Close() error { return nil }

func hasKey(m *sync.Map, key string) bool {
	_, ok := m.Load(key)
	return ok
}

// specOf returns a valid spec for the component web of an app, with further settings.
func specOf(app string, settings ...*pb.InstanceSpec) *pb.InstanceSpec {
	spec := &pb.InstanceSpec{Name: app + ".web", ModuleHash: "sha256:" + strings.Repeat("0", 64), MemoryLimitBytes: 64 << 20}
	for _, more := range settings {
		proto.Merge(spec, more)
	}
	return spec
}

func usingSecret(name string) *pb.InstanceSpec {
	return &pb.InstanceSpec{Secrets: map[string]string{"KEY": name}}
}
func servingHost(host string) *pb.InstanceSpec {
	return &pb.InstanceSpec{Http: []*pb.HTTPRoute{{Host: host, Path: "/"}}}
}

func releaseOf(spec *pb.InstanceSpec) *pb.Release {
	return &pb.Release{
		ReleaseId: uuid.NewString(), App: fact.AppOf(spec.GetName()), Number: 1, State: pb.UpdateState_UPDATE_STATE_SUCCEEDED,
		StartedAt: timestamppb.Now(), Components: []*pb.Component{{Name: "web", Spec: spec, Count: 1}},
	}
}

func deployOf(spec *pb.InstanceSpec) *pb.StartReleaseRequest {
	r := releaseOf(spec)
	return &pb.StartReleaseRequest{ReleaseId: r.GetReleaseId(), App: r.GetApp(), Components: r.GetComponents()}
}

func startOf(spec *pb.InstanceSpec) *pb.StartInstanceRequest {
	return &pb.StartInstanceRequest{InstanceIds: []string{onceID}, Spec: spec}
}

func scalingOf(name string) *pb.UpdateInstancesRequest {
	return &pb.UpdateInstancesRequest{Update: &pb.Update{UpdateId: onceID, Name: name, Count: 2}}
}

var (
	restarted  = &pb.InstanceSpec{RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ALWAYS}}
	runOnce    = &pb.InstanceSpec{RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_NEVER}}
	neverTwice = &pb.InstanceSpec{OnPartition: pb.OnPartition_ON_PARTITION_STOP}
	withVolume = &pb.InstanceSpec{Process: true, Volume: "/data"}
	hourly     = &pb.InstanceSpec{Schedule: "0 * * * *"}
)

func TestAgentActsOnlyForItself(t *testing.T) {
	r := servesShop(t)
	id := r.runs(specOf("shop", usingSecret("shop.KEY")))
	for _, c := range []struct {
		nodeID string
		req    proto.Message
	}{
		{"n1", &pb.FetchSecretsRequest{NodeId: "n1", InstanceId: id}},
		{"n1", &pb.RenewContactRequest{NodeId: "n1"}},
		{"n1", &pb.ClaimRunRequest{InstanceId: id, Claim: &pb.Claim{ScheduleId: id, Holder: id}}},
		{"n1", &pb.ReportStatusRequest{NodeId: "n1", BootId: "boot"}},
		{"n2", &pb.DrainNodeRequest{Node: "n2"}},
		{"me", &pb.ReadLogbookRequest{}},
		{onceID, &pb.RegisterNodeRequest{Node: &pb.Node{NodeId: onceID, Name: "n4", Capabilities: feature.Names()}}},
	} {
		r.asAgent("n3").refuses("with role agent", c.req)
		r.asAgent(c.nodeID).accepts(c.req)
	}
}

func TestLogsAreOnlyForTheirAppAndTheirNode(t *testing.T) {
	r := servesShop(t)
	req := &pb.FollowLogsRequest{Ref: r.runs(specOf("shop"))}
	r.asUser("viewer", "blog").refuses("can't see this instance", req)
	r.asAgent("n2").refuses("only its own logs", req)
	r.asUser("viewer", "shop").refuses("nobody serves", req) // the leader has asked the node
	r.asAgent("stranger").accepts(&pb.SearchLogsRequest{App: "shop"})
	if hasKey(&r.others.called, "ReadLogbook") {
		t.Error("an agent has searched the logs of other nodes")
	}
}

func TestDeposedLeaderConfirmsNothing(t *testing.T) {
	r := servesShop(t)
	withProviders(t, r.s, nil, aProvider("kv", "kv", "memory"))
	id := r.runs(specOf("blog"), aGrant("kv", "kv:read"))
	r.s.ledger.Heard(instance(onceID, "n1", 1, 1, pb.InstanceStatus_INSTANCE_STATUS_STOPPED))
	for _, req := range []proto.Message{
		deployOf(specOf("wiki")), &pb.WaitReleaseRequest{App: "shop"}, &pb.WaitRestoreRequest{App: "shop"},
		&pb.CancelRestoreRequest{App: "shop"}, &pb.ListPreviewsRequest{}, &pb.RemovePreviewRequest{App: "blog"},
		&pb.FetchSecretsRequest{NodeId: "n1", InstanceId: id}, &pb.RemoveSecretRequest{Name: "key"},
		&pb.StartInstanceRequest{InstanceIds: []string{id}, Spec: specOf("blog")},
		&pb.UpdateInstancesRequest{Update: &pb.Update{UpdateId: id, Name: "blog.web", Count: 1}},
		&pb.RevokeCapabilityRequest{Ref: id, CapabilityId: "kv"}, &pb.StopInstanceRequest{Refs: []string{onceID}},
	} {
		r.raft.deposed.Store(true)
		r.refuses("may no longer be the leader", req)
		r.raft.deposed.Store(false)
		r.accepts(req)
	}
}

func TestDeposedLeaderDecidesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := servesShop(t)
		if !r.apps.rollouts.MayDecide() {
			t.Fatal("the leader may not decide")
		}
		r.raft.deposed.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		before, l := r.fsm.Metadata(), r.s.newLead(ctx, 1, time.Now())
		r.s.leadTerm(ctx, 1)
		if ctx.Err() != nil {
			t.Error("it has taken over without the whole log")
		}
		if l.losses.declareLost(r.raft.members[1]) {
			t.Error("it has declared a node lost")
		}
		err := l.apps.restores.Release(&pb.Release{ReleaseId: onceID, App: "shop", Cause: release.Pause}, 0)
		if err == nil || !proto.Equal(before, r.fsm.Metadata()) {
			t.Errorf("it has stopped an app or changed the metadata: %v", err)
		}
		ended := &releaseRollout{rollouts: l.apps.rollouts, log: l.log}
		if ended.drop(r.fsm.Releases("shop")) {
			t.Error("after its term, it reports that it has deleted a release")
		}
	})
}

// An empty id equals that of a record that doesn't exist, or stands for the newest one.
func TestRequestWithoutAnIDIsNotAcknowledgedAsARetry(t *testing.T) {
	r := servesShop(t)
	writeRestore(t, r.s, &pb.Restore{App: "shop", RestoreId: onceID, Phase: pb.Restore_PHASE_ENDED})
	for _, req := range []proto.Message{
		&pb.SetSecretRequest{Name: "new", Value: "value"}, &pb.StartRestoreRequest{App: "shop", To: "5m"},
		&pb.TriggerRunRequest{Ref: r.runs(specOf("blog", hourly))},
		&pb.UpdateInstancesRequest{Update: &pb.Update{Name: "blog.web", Count: 2}},
	} {
		r.refuses("want a UUID", req)
	}
}

// Followers learn of a commit only with the next entry. A live node may report sooner that it has
// dropped its instances, and they would forget these.
func TestVotersLearnAtOnceThatALiveNodeIsLost(t *testing.T) {
	r := servesShop(t)
	if !r.losses.declareLost(r.raft.members[1]) || r.raft.barriers.Load() == 0 {
		t.Error("no entry has followed the loss")
	}
}

func TestOlderClusterGetsTheDefaultProvidersOfNewTypes(t *testing.T) {
	r := servesShop(t)
	if err := putSetting(t.Context(), r.s.cluster, raftfsm.SettingSeeded, "1"); err != nil {
		t.Fatal(err)
	}
	done := r.providers.seedProviders()
	if _, seeded := r.fsm.Provider(capability.TypeSQL); !done || !seeded {
		t.Errorf("done: %t, seeded: %t", done, seeded)
	}
}
