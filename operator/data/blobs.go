package data

import (
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

// Blobs reaches the blobs of all providers.
type Blobs interface {
	// OfGuest returns those that a guest on another node may use.
	OfGuest(ctx context.Context, caller *pb.CapabilityCaller) (capability.Blobs, error)
	// Replicated returns those that the voters store for a provider.
	Replicated(providerID string, quota capability.Quota, timeout time.Duration) capability.Blobs
	// Buckets returns the buckets that the voters store.
	Buckets(ctx context.Context) ([]*pb.BlobBucket, error)
}

// blobService serves BlobService. It passes no calls on: the engines find the leader themselves.
type blobService struct {
	pb.UnimplementedBlobServiceServer

	cfg Config
}

// PrepareBlobs implements the RPC.
func (s blobService) PrepareBlobs(ctx context.Context, req *pb.PrepareBlobsRequest) (*pb.PrepareBlobsResponse, error) {
	if id := req.GetProviderId(); id != "" {
		settings, err := s.cfg.Control.ProviderSettings(id, capability.TypeBlob)
		if id == capability.TypeBlob && rpc.CodeOf(err) == rpc.CapabilityNotFound {
			return nil, rpc.Errorf(rpc.CapabilityNotFound, "the cluster has no provider of blobs yet; upgrade all nodes first")
		}
		if err != nil || settings.Backend.String() != capability.BackendRaft {
			return &pb.PrepareBlobsResponse{}, err
		}
	}
	if req.GetWrite() {
		return &pb.PrepareBlobsResponse{}, s.cfg.Control.FoundReplicas(ctx, capability.TypeBlob)
	}
	founded, err := s.cfg.Control.HasReplicas(capability.TypeBlob)
	return &pb.PrepareBlobsResponse{Empty: !founded}, err
}

// prepare calls PrepareBlobs on the leader of the metadata, and reports whether there are no blobs.
func (s blobService) prepare(ctx context.Context, req *pb.PrepareBlobsRequest) (empty bool, _ error) {
	leader := s.cfg.Cluster.Leadership()
	if leader.Self || leader.Addr == "" {
		resp, err := s.PrepareBlobs(ctx, req) // which says that there is no leader
		return resp.GetEmpty(), err
	}
	conn := s.cfg.Peers.Conn(leader.NodeID, leader.Addr)
	resp, err := pb.NewBlobServiceClient(conn).PrepareBlobs(ctx, req)
	return resp.GetEmpty(), err
}

// open returns the blobs that a call names, or nil if there are none and it doesn't write. The
// calls of people pass the same checks as those of a guest that may use all buckets.
func (s blobService) open(ctx context.Context, at *pb.BlobTarget, write bool) (capability.Blobs, error) {
	if at.GetCaller() != nil && !at.GetReplicated() {
		blobs, err := s.cfg.Blobs.OfGuest(ctx, at.GetCaller())
		return blobs, blob.ToWire(err)
	}
	if err := checkTarget(ctx, at); err != nil {
		return nil, err
	}
	req, providers := &pb.PrepareBlobsRequest{ProviderId: at.GetProviderId(), Write: write}, s.cfg.Providers
	if at.GetReplicated() {
		req.ProviderId, providers = "", only{s.cfg.Blobs.Replicated(at.GetProviderId(), unlimited, capability.DefaultTimeout)}
	}
	if empty, err := s.prepare(ctx, req); empty || err != nil {
		return nil, err
	}
	caller := capability.Caller{InstanceID: "operator", Name: capability.Operator} // no bucket is its own
	session := capability.NewSession(caller, []*capability.Grant{capability.AllBlobs(at.GetProviderId())}, providers, unobserved{})
	if _, err := session.CheckBlobs(ctx, at.GetProviderId(), 0, at.GetBucket()); blob.Is(err, capability.UnknownGrant) {
		return nil, rpc.Errorf(rpc.CommunicationFailure, "node %s has not received provider %q from the leader yet; try again",
			s.cfg.NodeName, at.GetProviderId())
	}
	return session.Blobs(at.GetProviderId()), nil
}

// checkTarget returns an error unless the caller may name a target without a guest.
func checkTarget(ctx context.Context, at *pb.BlobTarget) error {
	switch c, authenticated := rpc.CallerOf(ctx); {
	case !authenticated || c.IsVoter():
	case c.User == nil:
		return rpc.Errorf(rpc.PermissionDenied, "%s may use blobs only for its guests", c)
	case at.GetReplicated() && rpc.RoleOf(c.User.GetRole()) != pb.Caller_CALLER_ADMIN:
		return rpc.Errorf(rpc.PermissionDenied, "%s may not save or restore blobs; allowed: admin", c)
	}
	if !fact.ValidName(at.GetProviderId()) {
		return rpc.Errorf(rpc.InvalidRequest, "provider id %q: want 1 to 64 letters, digits, dots, dashes or underscores",
			at.GetProviderId())
	}
	return blob.ToWire(capability.ValidateBucket(at.GetBucket()))
}

// only is a directory with one provider.
type only struct{ provider any }

// Find implements [capability.Directory].
func (o only) Find(capability.Call) (any, error) { return o.provider, nil }

// ListBlobBuckets implements the RPC.
func (s blobService) ListBlobBuckets(ctx context.Context, _ *pb.ListBlobBucketsRequest) (*pb.ListBlobBucketsResponse, error) {
	if empty, err := s.prepare(ctx, &pb.PrepareBlobsRequest{}); empty || err != nil {
		return &pb.ListBlobBucketsResponse{}, err
	}
	buckets, err := s.cfg.Blobs.Buckets(ctx)
	return &pb.ListBlobBucketsResponse{Buckets: buckets}, blob.ToWire(err)
}

// ListBlobs implements the RPC.
func (s blobService) ListBlobs(ctx context.Context, req *pb.ListBlobsRequest) (*pb.ListBlobsResponse, error) {
	at, resp := req.GetTarget(), &pb.ListBlobsResponse{}
	blobs, err := s.open(ctx, at, false)
	if blobs == nil {
		return resp, err
	}
	var page []capability.BlobInfo
	page, resp.More, err = blobs.List(ctx, at.GetBucket(), at.GetKey(), req.GetAfter(), int(req.GetLimit()))
	for _, info := range page {
		resp.Blobs = append(resp.Blobs, blob.Describe(info))
	}
	return resp, blob.ToWire(err)
}

// openBlob is like open, for a call that needs a blob.
func (s blobService) openBlob(ctx context.Context, at *pb.BlobTarget) (capability.Blobs, error) {
	blobs, err := s.open(ctx, at, false)
	if blobs == nil && err == nil {
		err = blob.ToWire(capability.NoBlob(at.GetBucket(), at.GetKey()))
	}
	return blobs, err
}

// HeadBlob implements the RPC.
func (s blobService) HeadBlob(ctx context.Context, req *pb.HeadBlobRequest) (*pb.HeadBlobResponse, error) {
	blobs, err := s.openBlob(ctx, req.GetTarget())
	if err != nil {
		return nil, err
	}
	info, err := blobs.Head(ctx, req.GetTarget().GetBucket(), req.GetTarget().GetKey())
	return &pb.HeadBlobResponse{Blob: blob.Describe(info)}, blob.ToWire(err)
}

// OpenBlob implements the RPC.
func (s blobService) OpenBlob(stream pb.BlobService_OpenBlobServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	blobs, err := s.openBlob(stream.Context(), first.GetTarget())
	if err != nil {
		return err
	}
	return blob.ServeOpen(blobs, first.GetTarget(), stream)
}

// PutBlob implements the RPC.
func (s blobService) PutBlob(stream pb.BlobService_PutBlobServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	blobs, err := s.open(stream.Context(), first.GetTarget(), true)
	if err != nil {
		return err
	}
	return blob.ServePut(blobs, first, stream)
}

// DeleteBlob implements the RPC.
func (s blobService) DeleteBlob(ctx context.Context, req *pb.DeleteBlobRequest) (*pb.DeleteBlobResponse, error) {
	at, resp := req.GetTarget(), &pb.DeleteBlobResponse{}
	blobs, err := s.open(ctx, at, false)
	if blobs != nil {
		resp.Existed, err = blobs.Delete(ctx, at.GetBucket(), at.GetKey(), req.GetIfMatch())
	}
	return resp, blob.ToWire(err)
}
