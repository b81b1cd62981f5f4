package agent

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/logging/tracing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Providers serve the capability calls of this node's guests, and those that other nodes forward.
type Providers interface {
	capability.Directory
	// Set replaces the configuration of all providers. It returns the errors of those that this
	// node runs, by provider ID.
	Set(req *pb.SetProvidersRequest) map[string]string
	Invoke(ctx context.Context, req *pb.InvokeCapabilityRequest) (*pb.InvokeCapabilityResponse, error)
	Subscribe(req *pb.SubscribeCapabilityRequest, stream grpc.ServerStreamingServer[pb.SubscribeCapabilityResponse]) error
	ExchangeHTTP(stream grpc.BidiStreamingServer[pb.ExchangeHTTPRequest, pb.ExchangeHTTPResponse]) error
	RunSQL(stream grpc.BidiStreamingServer[pb.RunSQLRequest, pb.RunSQLResponse]) error
}

// access holds the capability sessions of an instance's running guests.
type access struct {
	mu       sync.Mutex // held while the sessions change their grants, so that the newest ones come last
	sessions []*capability.Session
}

// openSession opens the session of a run that is about to begin.
func (g *guests) openSession(i *instance) *capability.Session { return g.openSessionFor(i, 0) }

// openSessionFor is like openSession, with a [capability.Caller.Writer].
func (g *guests) openSessionFor(i *instance, writer uint32) *capability.Session {
	i.access.mu.Lock()
	defer i.access.mu.Unlock()
	rec := i.rec.Load()
	caller := capability.CallerOf(i.id, rec.GetSpec())
	caller.Writer = writer
	session := capability.NewSession(caller, rec.GetGrants(), g.providers, g.calls.of(i))
	session.ChargeTo(g.engine.Memory())
	session.CallApp = i.components.appCaller(fact.Cause{})
	i.access.sessions = append(i.access.sessions, session)
	return session
}

func (g *guests) closeSession(i *instance, session *capability.Session) {
	i.access.mu.Lock()
	i.access.sessions = slices.DeleteFunc(i.access.sessions, func(s *capability.Session) bool { return s == session })
	i.access.mu.Unlock()
	session.Close()
}

// applyGrants makes the sessions of the running guests follow the instance's newest record.
func (i *instance) applyGrants() {
	i.access.mu.Lock()
	defer i.access.mu.Unlock()
	for _, session := range i.access.sessions {
		session.SetGrants(i.rec.Load().GetGrants())
	}
}

// changeGrants carries out an order to change the grants of an instance. When it returns, the
// guest's next call is checked against the new grants, and the change is as durable as a start.
func (a *Agent) changeGrants(ctx context.Context, req *pb.ChangeGrantsRequest) (*pb.Instance, error) {
	var i *instance
	err := a.obey(ctx, req.GetFence(), func() error {
		i = a.live[req.GetInstanceId()]
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case i == nil || i.generation != req.GetGeneration():
		return nil, rpc.Errorf(rpc.CommunicationFailure, "instance %s has moved away from node %s or has ended; try again",
			req.GetInstanceId(), a.cfg.NodeName)
	}
	rec, err := a.regrant(ctx, i, req)
	if err != nil {
		return nil, err
	}
	i.applyGrants()
	if err := spanned(ctx, "journal", a.recorder.durable); err != nil {
		return nil, err
	}
	return rec, a.witnessed(ctx, req.GetFence())
}

// regrant publishes the instance's next record, with the grants changed as requested.
func (a *Agent) regrant(ctx context.Context, i *instance, req *pb.ChangeGrantsRequest) (*pb.Instance, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	before := i.rec.Load()
	grants, err := capability.Normalize(capability.Revoke(capability.Assign(before.GetGrants(), req.GetAssign()), req.GetRevoke()))
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if !fact.Live(before.GetStatus()) {
		return nil, rpc.Errorf(rpc.InvalidRequest, "instance %s has ended", i.id)
	}
	if req.GetProof() != nil && !fact.SameGrants(grants, req.GetProven()) {
		return nil, rpc.Errorf(rpc.CommunicationFailure, "the leader lacks the latest grants of instance %s; try again", i.id)
	}
	rec := revise(before)
	rec.Grants, rec.Proof = grants, cmp.Or(req.GetProof(), before.GetProof())
	i.rec.Store(rec)
	a.recorder.put(rec, nil)
	for _, g := range req.GetAssign() {
		a.facts.record(a.self.event(eventGranted, rec, tracing.Details(ctx, grantDetails(g))))
	}
	for _, g := range req.GetRevoke() {
		a.facts.record(a.self.event(eventRevoked, rec, tracing.Details(ctx, grantDetails(g))))
	}
	return rec, nil
}

func grantDetails(g *pb.Grant) map[string]string {
	d := map[string]string{"capability_id": g.GetCapabilityId()}
	if len(g.GetPermissions()) > 0 {
		d["permissions"] = strings.Join(g.GetPermissions(), ",")
	}
	return d
}

// noProviders is the default for Config.Providers.
type noProviders struct{}

var _ Providers = noProviders{}

var errNoProviders = capability.Errorf(capability.Unavailable, "this node runs no capability providers")

func (noProviders) Find(capability.Call) (any, error)             { return nil, errNoProviders }
func (noProviders) Set(*pb.SetProvidersRequest) map[string]string { return nil }

func (noProviders) Invoke(context.Context, *pb.InvokeCapabilityRequest) (*pb.InvokeCapabilityResponse, error) {
	return nil, errNoProviders
}

func (noProviders) Subscribe(*pb.SubscribeCapabilityRequest, grpc.ServerStreamingServer[pb.SubscribeCapabilityResponse]) error {
	return errNoProviders
}

func (noProviders) ExchangeHTTP(grpc.BidiStreamingServer[pb.ExchangeHTTPRequest, pb.ExchangeHTTPResponse]) error {
	return errNoProviders
}

func (noProviders) RunSQL(grpc.BidiStreamingServer[pb.RunSQLRequest, pb.RunSQLResponse]) error {
	return errNoProviders
}
