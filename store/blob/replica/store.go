package replica

import (
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
)

// Store holds the blobs of one provider.
type Store struct {
	engine   *Engine
	provider string
	quota    capability.Quota
	timeout  time.Duration
}

var _ capability.Blobs = (*Store)(nil)

// Store returns the blobs of a provider. The result needs no Close.
func (e *Engine) Store(providerID string, quota capability.Quota, timeout time.Duration) *Store {
	return &Store{e, providerID, quota, timeout}
}

// Buckets returns the buckets of all providers, sorted, without their quotas.
func (e *Engine) Buckets(ctx context.Context) ([]*pb.BlobBucket, error) {
	resp, err := e.ask(ctx, capability.DefaultTimeout, &request{Operation: opBuckets})
	return resp.GetBuckets(), err
}

func (s *Store) ask(ctx context.Context, bucket, key string, req *request) (*response, error) {
	return s.engine.ask(ctx, s.timeout, s.address(bucket, key, req))
}

// address completes a request.
func (s *Store) address(bucket, key string, req *request) *request {
	req.ProviderId, req.Bucket, req.Key = s.provider, bucket, key
	req.QuotaBytes, req.BucketQuotaBytes = s.quota.Provider, s.quota.Bucket
	return req
}

// Head implements [capability.Blobs].
func (s *Store) Head(ctx context.Context, bucket, key string) (none capability.BlobInfo, _ error) {
	resp, err := s.ask(ctx, bucket, key, &request{Operation: opHead})
	if err != nil {
		return none, err
	}
	if len(resp.GetBlobs()) != 1 {
		return none, capability.Errorf(capability.Internal, "the leader has returned %d blobs for one key", len(resp.GetBlobs()))
	}
	return blob.InfoOf(resp.GetBlobs()[0]), nil
}

// List implements [capability.Blobs].
func (s *Store) List(ctx context.Context, bucket, prefix, after string, limit int) ([]capability.BlobInfo, bool, error) {
	resp, err := s.ask(ctx, bucket, prefix, &request{Operation: opList, After: after, Limit: uint32(limit)})
	return blob.InfosOf(resp.GetBlobs()), resp.GetMore(), err
}

// Delete implements [capability.Blobs]. The voters delete the content a little later.
func (s *Store) Delete(ctx context.Context, bucket, key, ifMatch string) (bool, error) {
	resp, err := s.ask(ctx, bucket, key, &request{Operation: opDelete, IfMatch: ifMatch})
	return resp.GetExisted(), err
}

// Open implements [capability.Blobs].
func (s *Store) Open(ctx context.Context, bucket, key string) (*capability.OpenBlob, error) {
	var (
		tried  string
		failed error
	)
	for { // a content may be gone because its blob was replaced just now
		info, err := s.Head(ctx, bucket, key)
		if err != nil {
			return nil, err
		}
		if failed != nil && info.ETag == tried {
			return nil, failed
		}
		var r *blob.Reader
		hash, _ := content.ParseHash(info.ETag) // names are checked when they are read
		if r, failed = s.engine.open(ctx, hash, info.Size, s.timeout, true); failed == nil {
			return &capability.OpenBlob{BlobInfo: info, ReadSeekCloser: r}, nil
		}
		tried = info.ETag
	}
}

// OpenContent opens the content of a blob that [Named] has returned, for a backup. It adds nothing
// to the cache.
func (e *Engine) OpenContent(ctx context.Context, b *pb.BlobInfo) (*blob.Reader, error) {
	hash, _ := content.ParseHash(b.GetEtag())
	return e.open(ctx, hash, b.GetSizeBytes(), capability.DefaultTimeout, false)
}
