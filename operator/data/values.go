package data

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// ListKeyBuckets implements the RPC.
func (s *Service) ListKeyBuckets(ctx context.Context, req *pb.ListKeyBucketsRequest) (*pb.ListKeyBucketsResponse, error) {
	resp := &pb.ListKeyBucketsResponse{}
	err := s.serve(ctx, s.keys, work{
		here: func() error {
			return s.cfg.Keys.Buckets(ctx, func(providerID, bucket string, used int64) {
				if settings, _ := s.cfg.Settings(providerID); fact.ValidName(providerID) { // the others are the cluster's own
					resp.Buckets = append(resp.Buckets, &pb.KeyBucket{
						ProviderId: providerID, Name: bucket, UsedBytes: used, QuotaBytes: min(settings.Quota.Bucket, settings.Quota.Provider),
					})
				}
			})
		},
		unfounded: nothing,
		there: func(ctx context.Context, next pb.DataServiceClient) (err error) {
			resp, err = next.ListKeyBuckets(ctx, req)
			return err
		},
	})
	slices.SortFunc(resp.GetBuckets(), func(x, y *pb.KeyBucket) int {
		return cmp.Or(strings.Compare(x.GetProviderId(), y.GetProviderId()), strings.Compare(x.GetName(), y.GetName()))
	})
	return resp, err
}

// keyService serves KeyService, on the leader of the metadata.
type keyService struct {
	pb.UnimplementedKeyServiceServer
	cfg Config
}

// with calls use with the session of a guest that may use a bucket. If the cluster has never had a
// key, it does so only to write.
func (s keyService) with(ctx context.Context, at *pb.KeyTarget, write bool, use func(*capability.Session) error) error {
	settings, err := s.cfg.Control.ProviderSettings(at.GetProviderId(), capability.TypeKV)
	founded := true
	switch err = cmp.Or(err, fromGroup(capability.ValidateBucket(at.GetBucket()))); {
	case err != nil, settings.Backend.String() != capability.BackendRaft:
	case write:
		err = s.cfg.Control.FoundReplicas(ctx, capability.TypeKV)
	default:
		founded, err = s.cfg.Control.HasReplicas(capability.TypeKV)
	}
	if err != nil || !founded {
		return err
	}
	grant := &capability.Grant{
		CapabilityId: at.GetProviderId(), ProviderType: capability.TypeKV,
		Permissions: []string{capability.KVRead, capability.KVWrite, capability.KVDelete, "kv:bucket:" + at.GetBucket()},
	}
	caller := capability.Caller{InstanceID: "operator", Name: capability.Operator}
	session := capability.NewSession(caller, []*capability.Grant{grant}, s.cfg.Providers, unobserved{})
	defer session.Close()
	switch e := capability.FromError(use(session)); {
	case e == nil, e.Status == capability.NotFound:
		return nil
	case e.Status == capability.Conflict:
		return rpc.Errorf(rpc.InvalidRequest, "the key exists, or has changed since it was read; read it again")
	case e.Status == capability.UnknownGrant:
		return rpc.Errorf(rpc.CommunicationFailure, "provider %q has not started yet; try again", at.GetProviderId())
	default:
		return fromGroup(e)
	}
}

// ListKeys implements the RPC.
func (s keyService) ListKeys(ctx context.Context, req *pb.ListKeysRequest) (*pb.ListKeysResponse, error) {
	at, resp := req.GetTarget(), &pb.ListKeysResponse{}
	return resp, s.with(ctx, at, false, func(session *capability.Session) (err error) {
		limit := min(cmp.Or(int(req.GetLimit()), capability.MaxList), capability.MaxList)
		resp.Keys, resp.More, err = session.List(ctx, at.GetProviderId(), at.GetBucket(), at.GetKey(), req.GetAfter(), limit)
		return err
	})
}

// GetKey implements the RPC.
func (s keyService) GetKey(ctx context.Context, req *pb.GetKeyRequest) (*pb.GetKeyResponse, error) {
	at, resp := req.GetTarget(), &pb.GetKeyResponse{}
	return resp, s.with(ctx, at, false, func(session *capability.Session) error {
		e, err := session.Get(ctx, at.GetProviderId(), at.GetBucket(), at.GetKey())
		if resp.Value, resp.Revision = e.Value, e.Revision; !e.Expires.IsZero() {
			resp.ExpiresAt = timestamppb.New(e.Expires)
		}
		return err
	})
}

// PutKey implements the RPC.
func (s keyService) PutKey(ctx context.Context, req *pb.PutKeyRequest) (*pb.PutKeyResponse, error) {
	at, resp := req.GetTarget(), &pb.PutKeyResponse{}
	return resp, s.with(ctx, at, true, func(session *capability.Session) (err error) {
		o := capability.SetOptions{TTL: req.GetTtl().AsDuration(), IfRevision: req.IfRevision}
		resp.Revision, err = session.Set(ctx, at.GetProviderId(), at.GetBucket(), at.GetKey(), req.GetValue(), o)
		return err
	})
}

// DeleteKey implements the RPC.
func (s keyService) DeleteKey(ctx context.Context, req *pb.DeleteKeyRequest) (*pb.DeleteKeyResponse, error) {
	at, resp := req.GetTarget(), &pb.DeleteKeyResponse{}
	return resp, s.with(ctx, at, false, func(session *capability.Session) (err error) {
		resp.Existed, err = session.Delete(ctx, at.GetProviderId(), at.GetBucket(), at.GetKey(), nil)
		return err
	})
}
