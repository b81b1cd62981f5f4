package providers

import (
	"context"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// ReadyGrants completes the grants of a spec that is about to start. For a first start it also
// checks that their providers are running somewhere.
func (k *Keeper) ReadyGrants(ctx context.Context, spec *pb.InstanceSpec, first bool) error {
	work, err := capability.WorkGrant(spec)
	if err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if work != nil && first {
		if err := k.readyWork(ctx, work); err != nil {
			return err
		}
	}
	if caller := capability.CallerOf("", spec); first && spec.GetVolume() != "" {
		if err := k.FoundReplicasFor(ctx, caller.DiskGrants()); err != nil {
			return err
		}
	}
	if first && len(spec.GetObjects()) > 0 {
		databases := []*pb.Grant{{CapabilityId: capability.TypeSQL, ProviderType: capability.TypeSQL}}
		if err := k.FoundReplicasFor(ctx, databases); err != nil {
			return err
		}
	}
	if len(spec.GetGrants()) == 0 {
		return nil
	}
	grants, err := k.registry.Typed(spec.GetGrants())
	if err != nil {
		return err
	}
	spec.Grants = grants // no one else uses this copy of the spec
	if !first {
		return nil
	}
	for _, g := range grants {
		p, ok := k.fsm.Provider(g.GetCapabilityId())
		switch {
		case !ok || p.GetState() == pb.ProviderState_PROVIDER_STATE_STOPPED:
			return rpc.Errorf(rpc.ProviderUnavailable,
				"provider %q is stopped; start it with wasmatrix provider start %s --id %s", g.GetCapabilityId(),
				p.GetProviderType(), g.GetCapabilityId())
		case len(k.registry.PlacesOf(p)) == 0:
			return rpc.Errorf(rpc.ProviderUnavailable,
				"provider %q runs on no live node; see wasmatrix provider inspect %s", g.GetCapabilityId(), g.GetCapabilityId())
		}
	}
	return k.FoundReplicasFor(ctx, grants)
}

// readyWork prepares the provider from which a worker takes its jobs or messages. The worker waits
// while that is stopped.
func (k *Keeper) readyWork(ctx context.Context, work *pb.Grant) error {
	switch p, ok := k.fsm.Provider(work.GetCapabilityId()); {
	case !ok:
		return rpc.Errorf(rpc.CommunicationFailure, "the cluster has no provider %q yet; upgrade all nodes, or try again",
			work.GetCapabilityId())
	case p.GetProviderType() != work.GetProviderType():
		return rpc.Errorf(rpc.InvalidRequest, "workers need the provider %q to be of type %s, but it has type %s",
			work.GetCapabilityId(), work.GetProviderType(), p.GetProviderType())
	}
	return k.FoundReplicasFor(ctx, []*pb.Grant{work})
}
