package guard

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// recordKept is how long a record is used without asking again. The guest's own node enforces
// revoked permissions at once.
const recordKept = 5 * time.Second

// Guard checks the calls of other nodes.
type Guard struct {
	leader pb.ControlPlaneServiceClient

	mu    sync.Mutex // guards known
	known map[string]record
}

type record struct {
	*pb.Instance

	at time.Time // when it was asked for
}

// New returns a guard that asks the leader for records.
func New(leader pb.ControlPlaneServiceClient) *Guard {
	return &Guard{leader: leader, known: map[string]record{}}
}

// Allow returns an error unless the calling node runs the guest, and the guest has the permissions
// that the call claims.
func (g *Guard) Allow(ctx context.Context, c *pb.CapabilityCaller) error {
	caller, authenticated := rpc.CallerOf(ctx)
	if !authenticated || caller.Node != nil && caller.Node.Role == identity.Voter {
		return nil
	}
	return g.allowFor(ctx, caller, c)
}

func (g *Guard) allowFor(ctx context.Context, caller rpc.Caller, c *pb.CapabilityCaller) error {
	covered := func(i *pb.Instance) bool { return caller.Node != nil && covers(i, caller.Node.ID, c) }
	forVolume := caller.Node != nil && keepsVolume(c)
	if forVolume && g.remembers(covered) {
		return nil
	}
	allowed, err := g.check(ctx, c.GetInstanceId(), covered)
	if forVolume && !allowed { // a shared volume outlasts the instance that has opened it
		allowed, err = g.checkAny(ctx, caller.Node.ID, fact.AppOf(c.GetName()), covered)
	}
	if err == nil && !allowed {
		return capability.Errorf(capability.PermissionDenied, "%s may not use %q for instance %s", caller,
			c.GetGrant().GetCapabilityId(), c.GetInstanceId())
	}
	return err
}

func keepsVolume(c *pb.CapabilityCaller) bool {
	process := capability.Caller{Name: c.GetName(), App: c.GetApp(), Process: c.GetProcess()}
	return slices.ContainsFunc(process.DiskGrants(), func(granted *pb.Grant) bool { return proto.Equal(granted, c.GetGrant()) })
}

// AllowCall returns an error unless a node runs an instance with a name, which may call an app.
func (g *Guard) AllowCall(ctx context.Context, nodeID, instanceID, name, app string) error {
	allowed, err := g.check(ctx, instanceID, func(i *pb.Instance) bool {
		granted := slices.ContainsFunc(i.GetGrants(), func(grant *pb.Grant) bool {
			right, err := capability.Compile([]*pb.Grant{grant}).Of(grant.GetCapabilityId(), capability.TypeHTTP)
			if err == nil {
				_, err = right.App(app)
			}
			return err == nil
		})
		return i.GetNodeId() == nodeID && i.GetSpec().GetName() == name && (granted || fact.AppOf(name) == app)
	})
	if err == nil && !allowed {
		return capability.Errorf(capability.PermissionDenied, "node %s may not call %q for instance %s", nodeID, app, instanceID)
	}
	return err
}

// AllowComponent returns an error unless a node runs an instance of an app. The calls between the
// components of an app don't say which instance makes them.
func (g *Guard) AllowComponent(ctx context.Context, nodeID, app string) error {
	belongs := func(i *pb.Instance) bool { return i.GetNodeId() == nodeID && fact.AppOf(i.GetSpec().GetName()) == app }
	if g.remembers(belongs) {
		return nil
	}
	if allowed, err := g.checkAny(ctx, nodeID, app, belongs); allowed || err != nil {
		return err
	}
	return capability.Errorf(capability.PermissionDenied, "node %s may not call %q, because it runs no instance of it", nodeID, app)
}

// checkAny is like check, for all instances of an app on a node.
func (g *Guard) checkAny(ctx context.Context, nodeID, app string, allows func(*pb.Instance) bool) (bool, error) {
	for some, err := range rpc.Messages(g.leader.ListInstances(ctx, &pb.ListInstancesRequest{Node: nodeID, Filter: app})) {
		if err != nil {
			return false, lookupError(err)
		}
		for _, i := range slices.DeleteFunc(some.GetInstances(), func(i *pb.Instance) bool { return !allows(i) }) {
			if allowed, err := g.check(ctx, i.GetInstanceId(), allows); allowed || err != nil {
				return allowed, err
			}
		}
	}
	return false, nil
}

// remembers reports whether any recent record allows a call.
func (g *Guard) remembers(allows func(*pb.Instance) bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, known := range g.known {
		if time.Since(known.at) < recordKept && allows(known.Instance) {
			return true
		}
	}
	return false
}

func lookupError(err error) error {
	return capability.Errorf(capability.Unavailable, "look up the guest that calls: %s", rpc.FromError(err).Message)
}

// check reports whether a recent record of an instance allows a call. It returns an error for a
// record without a proof.
func (g *Guard) check(ctx context.Context, instanceID string, allows func(*pb.Instance) bool) (bool, error) {
	g.mu.Lock()
	known := g.known[instanceID]
	g.mu.Unlock()
	if time.Since(known.at) < recordKept && allows(known.Instance) {
		return true, nil
	}
	resp, err := g.leader.QueryInstance(ctx, &pb.QueryInstanceRequest{Ref: instanceID})
	if err != nil {
		return false, lookupError(err)
	}
	if resp.GetUnproven() {
		return false, capability.Errorf(capability.PermissionDenied,
			"instance %s has no proof that the cluster has given it these settings and grants: stop it, and start it again", instanceID)
	}
	now := resp.GetInstance()
	g.mu.Lock()
	for id, old := range g.known {
		if time.Since(old.at) > recordKept {
			delete(g.known, id)
		}
	}
	g.known[instanceID] = record{now, time.Now()}
	g.mu.Unlock()
	return allows(now), nil
}

// covers reports whether an instance runs on a node, and has the names and the grant of a call.
func covers(i *pb.Instance, nodeID string, c *pb.CapabilityCaller) bool {
	if i.GetNodeId() != nodeID || fact.DataName(i.GetSpec()) != c.GetName() || c.GetProcess() && !i.GetSpec().GetProcess() {
		return false
	}
	if c.GetApp() != "" && c.GetApp() != i.GetSpec().GetApp() { // nodes of the first release send none
		return false
	}
	if work, _ := capability.WorkGrant(i.GetSpec()); work != nil && proto.Equal(work, c.GetGrant()) {
		return true
	}
	caller := capability.CallerOf(i.GetInstanceId(), i.GetSpec())
	grants := append(caller.DiskGrants(), i.GetGrants()...)
	// Fewer permissions could allow more: http:domain restricts http:request.
	return slices.ContainsFunc(grants, func(granted *pb.Grant) bool { return proto.Equal(granted, c.GetGrant()) })
}
