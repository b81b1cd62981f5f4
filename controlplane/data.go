package controlplane

import (
	"context"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/controlplane/providers"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// HasReplicas reports whether the Raft group for a type of provider was founded. It returns an
// error unless this node leads.
func (s *Server) HasReplicas(providerType string) (bool, error) {
	_, err := s.leading()
	return s.registry.Group(providers.GroupSettings[capability.GroupOf(providerType)]) != nil, err
}

// FoundReplicas founds the Raft group for a type of provider, unless it exists. It returns an error
// unless this node leads.
func (s *Server) FoundReplicas(ctx context.Context, providerType string) error {
	l, err := s.leading()
	if err != nil {
		return err
	}
	return l.providers.FoundGroup(ctx, providers.GroupSettings[capability.GroupOf(providerType)])
}

// ProviderSettings returns the settings of a provider, which must have this type. It returns an
// error unless this node leads.
func (s *Server) ProviderSettings(id, providerType string) (none capability.Settings, _ error) {
	if _, err := s.leading(); err != nil {
		return none, err
	}
	p, err := s.registry.Provider(id)
	if err != nil {
		return none, err
	}
	if p.GetProviderType() != providerType {
		return none, rpc.Errorf(rpc.InvalidRequest, "provider %q has type %s, but this needs type %s; see wasmatrix provider ls",
			id, p.GetProviderType(), providerType)
	}
	return capability.ReadSettings(providerType, p.GetConfig())
}
