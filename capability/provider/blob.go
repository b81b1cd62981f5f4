package provider

import (
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/capability/blob"
	"github.com/wasmatrix/wasmatrix/capability/blob/s3"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

var _ = register(capability.TypeBlob, driver{open: Engines.blobs, local: asItIs, remote: remoteBlobs})

// ReplicatedBlobs returns the blobs of a provider with the backend raft:, or nil if this node may
// not use the voters' copies itself.
type ReplicatedBlobs func(providerID string, quota capability.Quota, timeout time.Duration) capability.Blobs

func (e Engines) blobs(ctx context.Context, d Definition) (Engine, error) {
	store, err := s3.Open(d.Settings.Backend, d.Settings.Timeout, e.Log.With("provider", d.ID))
	if err != nil {
		return Engine{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, openTimeout/4)
	defer cancel()
	if err := store.Probe(ctx); err != nil { // the credentials may only allow reading
		e.Log.DebugContext(ctx, "can't test conditional writes; the first one tries again", "provider", d.ID, "err", err)
	}
	return Engine{Calls: store, Check: store.Check, Close: store.Close}, nil
}

// replicatedBlobs returns nil unless this node can use the provider's blobs on the voters.
func (h *Host) replicatedBlobs(e *entry) capability.Blobs {
	if !e.keys || h.cfg.Blobs == nil {
		return nil
	}
	return h.cfg.Blobs(e.def.ID, e.def.Settings.Quota, e.def.Settings.Timeout)
}

func remoteBlobs(r remote) any {
	if store := r.host.replicatedBlobs(r.entry); store != nil {
		return store
	}
	return &blob.Client{
		ProviderID: r.def.ID, Caller: callerOf(r.call),
		Timeout: 2 * r.def.Settings.Timeout, // the other node says why it has run out of time
		Nodes: func() (all []pb.BlobServiceClient) {
			for _, p := range r.current().peers("") {
				all = append(all, pb.NewBlobServiceClient(p.conn))
			}
			return all
		},
	}
}

// BlobsOf returns the blobs that a guest on another node may use.
func (h *Host) BlobsOf(ctx context.Context, caller *pb.CapabilityCaller) (capability.Blobs, error) {
	c, err := h.callOf(ctx, caller)
	if err != nil {
		return nil, err
	}
	s := capability.NewSession(*c.Caller, []*capability.Grant{c.Grant}, blobsHere{h}, quiet{})
	return s.Blobs(c.Grant.GetCapabilityId()), nil
}

// blobsHere is like [here]. The replicated blobs need no leader for it.
type blobsHere struct{ *Host }

// Find implements [capability.Directory].
func (h blobsHere) Find(c capability.Call) (any, error) {
	e, err := h.find(c, capability.TypeBlob)
	if err != nil {
		return nil, err
	}
	if e.here != nil {
		return asItIs(h.Host, e, c)
	}
	if store := h.replicatedBlobs(e); store != nil {
		return store, nil
	}
	return nil, h.elsewhere(e)
}
