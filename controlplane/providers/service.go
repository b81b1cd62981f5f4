package providers

import (
	"context"
	"maps"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// service manages providers.
type service struct {
	pb.UnimplementedProviderServiceServer

	local   view.LocalAgent
	leading func() (*Keeper, error)
}

// NewService returns the gRPC service. leading returns the keeper of the current term, or an
// error unless this node leads.
func NewService(local view.LocalAgent, leading func() (*Keeper, error)) pb.ProviderServiceServer {
	return &service{local: local, leading: leading}
}

// StartProvider creates a provider, or starts a stopped one again.
func (p *service) StartProvider(ctx context.Context, req *pb.StartProviderRequest) (*pb.StartProviderResponse, error) {
	k, err := p.leading()
	if err != nil {
		return nil, err
	}
	asked := req.GetProvider()
	if !fact.ValidName(asked.GetProviderId()) {
		return nil, rpc.Errorf(rpc.InvalidRequest,
			"provider id %q: want 1 to 64 letters, digits, dots, dashes or underscores", asked.GetProviderId())
	}
	known, ok := k.fsm.Provider(asked.GetProviderId())
	if ok && known.GetProviderType() != asked.GetProviderType() {
		return nil, rpc.Errorf(rpc.InvalidRequest, "provider %q already exists with type %s; choose another --id",
			asked.GetProviderId(), known.GetProviderType())
	}
	now := &pb.Provider{
		ProviderId: asked.GetProviderId(), ProviderType: asked.GetProviderType(), Config: asked.GetConfig(),
		Constraints: asked.GetConstraints(),
	}
	if ok {
		now.Revision, now.NodeId = known.GetRevision(), known.GetNodeId()
		if len(asked.GetConfig()) == 0 && len(asked.GetConstraints()) == 0 {
			// started again without changes
			now.Config, now.Constraints = known.GetConfig(), known.GetConstraints()
		}
		const folders = capability.ConfigVolumeFolders // without it, a restored cluster deletes the original's files
		if kept := known.GetConfig()[folders]; kept != "" && now.GetConfig()[folders] == "" {
			now = proto.CloneOf(now)
			proto.Merge(now, &pb.Provider{Config: map[string]string{folders: kept}})
		}
		if known.GetState() == pb.ProviderState_PROVIDER_STATE_RUNNING {
			if maps.Equal(now.GetConfig(), known.GetConfig()) && maps.Equal(now.GetConstraints(), known.GetConstraints()) {
				return &pb.StartProviderResponse{Provider: k.providerStatus(known)}, nil // a retry
			}
			return nil, rpc.Errorf(rpc.InvalidRequest,
				"provider %q is already running with another configuration; change it with wasmatrix provider update %s",
				asked.GetProviderId(), asked.GetProviderId())
		}
	}
	now.State = pb.ProviderState_PROVIDER_STATE_RUNNING
	status, err := k.putProvider(ctx, now)
	if err != nil {
		return nil, err
	}
	view.ClusterEvent(ctx, p.local, "provider.started", k.nodes.SelfID, now.GetProviderId(),
		map[string]string{"provider_type": now.GetProviderType()})
	return &pb.StartProviderResponse{Provider: status}, nil
}

// StopProvider stops a provider on all nodes. Its configuration and the grants for it remain.
func (p *service) StopProvider(ctx context.Context, req *pb.StopProviderRequest) (*pb.StopProviderResponse, error) {
	k, err := p.leading()
	if err != nil {
		return nil, err
	}
	known, err := k.registry.Provider(req.GetProviderId())
	if err != nil {
		return nil, err
	}
	if known.GetState() == pb.ProviderState_PROVIDER_STATE_STOPPED {
		return &pb.StopProviderResponse{Provider: k.providerStatus(known)}, nil
	}
	now := proto.CloneOf(known)
	now.State = pb.ProviderState_PROVIDER_STATE_STOPPED
	status, err := k.putProvider(ctx, now)
	if err != nil {
		return nil, err
	}
	view.ClusterEvent(ctx, p.local, "provider.stopped", k.nodes.SelfID, now.GetProviderId(),
		map[string]string{"provider_type": now.GetProviderType()})
	return &pb.StopProviderResponse{Provider: status}, nil
}

// UpdateProvider changes the configuration of a provider.
func (p *service) UpdateProvider(ctx context.Context, req *pb.UpdateProviderRequest) (*pb.UpdateProviderResponse, error) {
	k, err := p.leading()
	if err != nil {
		return nil, err
	}
	known, err := k.registry.Provider(req.GetProviderId())
	if err != nil {
		return nil, err
	}
	if len(req.GetConfig()) == 0 && req.GetOn() == nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "nothing to change: give --backend, --set or --on")
	}
	now := proto.CloneOf(known)
	if now.Config == nil {
		now.Config = map[string]string{}
	}
	for key, value := range req.GetConfig() {
		if value == "" {
			delete(now.Config, key)
		} else {
			now.Config[key] = value
		}
	}
	if req.GetOn() != nil {
		now.Constraints = req.GetOn().GetConstraints()
	}
	status, err := k.putProvider(ctx, now)
	if err != nil {
		return nil, err
	}
	return &pb.UpdateProviderResponse{Provider: status}, nil
}

// ListProviders returns one provider or all.
func (p *service) ListProviders(_ context.Context, req *pb.ListProvidersRequest) (*pb.ListProvidersResponse, error) {
	k, err := p.leading()
	if err != nil {
		return nil, err
	}
	resp := &pb.ListProvidersResponse{}
	if id := req.GetProviderId(); id != "" {
		one, err := k.registry.Provider(id)
		if err != nil {
			return nil, err
		}
		resp.Providers = append(resp.Providers, k.providerStatus(one))
		return resp, nil
	}
	for _, one := range k.fsm.Providers() {
		resp.Providers = append(resp.Providers, k.providerStatus(one))
	}
	return resp, nil
}
