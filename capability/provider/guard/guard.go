package guard

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// recordKept is how long a record is used without asking again. The guest's own node enforces
// revoked permissions at once.
const recordKept = 5 * time.Second

// Guard checks the calls of other nodes.
type Guard struct {
	query func(ctx context.Context, instanceID string) (*pb.Instance, error)

	mu    sync.Mutex // guards known
	known map[string]record
}

type record struct {
	*pb.Instance

	at time.Time // when it was asked for
}

// New returns a guard. query returns the leader's record of an instance.
func New(query func(ctx context.Context, instanceID string) (*pb.Instance, error)) *Guard {
	return &Guard{query: query, known: map[string]record{}}
}

// Allow returns an error unless the calling node runs the guest, and the guest has the permissions
// that the call claims.
func (g *Guard) Allow(ctx context.Context, c *pb.CapabilityCaller) error {
	caller, authenticated := rpc.CallerOf(ctx)
	if !authenticated || caller.Node != nil && caller.Node.Role == identity.Voter {
		return nil
	}
	g.mu.Lock()
	known := g.known[c.GetInstanceId()]
	g.mu.Unlock()
	if caller.Node != nil && time.Since(known.at) < recordKept && covers(known.Instance, caller.Node.ID, c) {
		return nil
	}
	now, err := g.query(ctx, c.GetInstanceId())
	if err != nil {
		return capability.Errorf(capability.Unavailable, "look up the guest that calls: %s", rpc.FromError(err).Message)
	}
	g.mu.Lock()
	for id, old := range g.known {
		if time.Since(old.at) > recordKept {
			delete(g.known, id)
		}
	}
	g.known[c.GetInstanceId()] = record{now, time.Now()}
	g.mu.Unlock()
	if caller.Node == nil || !covers(now, caller.Node.ID, c) {
		return capability.Errorf(capability.PermissionDenied, "%s may not use %q for instance %s", caller,
			c.GetGrant().GetCapabilityId(), c.GetInstanceId())
	}
	return nil
}

// covers reports whether an instance runs on a node, and has the names and the grant of a call.
func covers(i *pb.Instance, nodeID string, c *pb.CapabilityCaller) bool {
	if i.GetNodeId() != nodeID || i.GetSpec().GetName() != c.GetName() || c.GetProcess() && !i.GetSpec().GetProcess() {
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
