package api

import (
	"maps"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Provider is a capability provider.
type Provider struct {
	ProviderID   string   `json:"provider_id"`
	ProviderType string   `json:"provider_type"`
	Backend      string   `json:"backend"` // without secrets
	State        string   `json:"state"`
	Nodes        []string `json:"nodes"`
	Version      string   `json:"version"`

	// Configuration, except for the backend.
	Config map[string]string `json:"config"`
	// Labels that a node must have to run the provider.
	On map[string]string `json:"on"`
	// Errors by node name.
	Failures map[string]string `json:"failures"`
	// Calls of guests on all nodes in the last minute.
	Calls CallRates `json:"calls"`
}

// FromProvider converts a provider.
func FromProvider(s *pb.ProviderStatus) Provider {
	p := s.GetProvider()
	config := maps.Clone(notNil(p.GetConfig()))
	delete(config, "backend")
	return Provider{
		ProviderID:   p.GetProviderId(),
		ProviderType: p.GetProviderType(),
		Backend:      p.GetConfig()["backend"],
		State:        word(p.GetState().String(), "PROVIDER_STATE_"),
		Nodes:        append([]string{}, s.GetNodes()...),
		Version:      p.GetVersion(),
		Config:       config,
		On:           notNil(p.GetConstraints()),
		Failures:     notNil(s.GetFailures()),
		Calls:        FromCallRates(s.GetCalls()),
	}
}

// FromProviders converts providers. The result is never nil.
func FromProviders(all []*pb.ProviderStatus) []Provider {
	shapes := make([]Provider, 0, len(all))
	for _, p := range all {
		shapes = append(shapes, FromProvider(p))
	}
	return shapes
}

// FromGrants converts an instance's grants. The result is never nil.
func FromGrants(all []*pb.Grant) []Capability {
	shapes := make([]Capability, 0, len(all))
	for _, g := range all {
		shapes = append(shapes, Capability{
			CapabilityID: g.GetCapabilityId(), ProviderType: g.GetProviderType(), Permissions: append([]string{}, g.GetPermissions()...),
		})
	}
	return shapes
}
