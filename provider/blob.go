package provider

import (
	"context"
	"io"
	"math"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/s3"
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
	return Engine{Calls: store.WithVolumeFolders(d.Settings.VolumeFolders), Check: store.Check, Close: store.Close}, nil
}

// replicatedBlobs returns nil unless this node can use the provider's blobs on the voters.
func (h *Host) replicatedBlobs(e *entry, call capability.Call) capability.Blobs {
	if !e.keys || h.cfg.Blobs == nil {
		return nil
	}
	store := h.cfg.Blobs(e.def.ID, e.def.Settings.Quota, e.def.Settings.Timeout)
	if store == nil {
		return nil
	}
	unlimited := capability.Quota{Provider: math.MaxInt64, Bucket: math.MaxInt64}
	return withVolumes{store, h.cfg.Blobs(e.def.ID, unlimited, e.def.Settings.Timeout), call}
}

// withVolumes exempts the blobs of volumes from the provider's quotas.
type withVolumes struct {
	capability.Blobs

	unlimited capability.Blobs
	call      capability.Call
}

// Put implements [capability.Blobs].
func (w withVolumes) Put(
	ctx context.Context, bucket, key string, body io.Reader, o capability.PutOptions,
) (capability.BlobInfo, error) {
	if w.call.KeepsVolume(bucket) {
		return w.unlimited.Put(ctx, bucket, key, body, o)
	}
	return w.Blobs.Put(ctx, bucket, key, body, o)
}

func remoteBlobs(r remote) any {
	if store := r.host.replicatedBlobs(r.entry, r.call); store != nil {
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
	if store := h.replicatedBlobs(e, c); store != nil {
		return store, nil
	}
	return nil, h.elsewhere(e)
}
