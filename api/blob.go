package api

import (
	"maps"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Blob describes a blob.
type Blob struct {
	Key         string            `json:"key"`
	SizeBytes   uint64            `json:"size_bytes"`
	ETag        string            `json:"etag"`
	ContentType string            `json:"content_type"`
	Metadata    map[string]string `json:"metadata"` // empty in lists
	ModifiedAt  time.Time         `json:"modified_at"`
}

// FromBlob converts a blob.
func FromBlob(b *pb.BlobInfo) Blob {
	metadata := map[string]string{}
	maps.Copy(metadata, b.GetMetadata())
	return Blob{b.GetKey(), uint64(b.GetSizeBytes()), b.GetEtag(), b.GetContentType(), metadata, b.GetModifiedAt().AsTime()}
}

// BlobBucket is a bucket of blobs that the cluster stores itself.
type BlobBucket struct {
	ProviderID string `json:"provider_id"`
	Name       string `json:"name"`
	Blobs      uint64 `json:"blobs"`
	SizeBytes  uint64 `json:"size_bytes"`
	UsedBytes  uint64 `json:"used_bytes"`  // what counts against the quota
	QuotaBytes uint64 `json:"quota_bytes"` // 0 if it is unknown
}

// FromBlobBuckets converts buckets. The result is never nil.
func FromBlobBuckets(buckets []*pb.BlobBucket) []BlobBucket {
	all := make([]BlobBucket, len(buckets))
	for n, b := range buckets {
		all[n] = BlobBucket{
			b.GetProviderId(), b.GetName(), uint64(b.GetBlobs()), uint64(b.GetSizeBytes()), uint64(b.GetUsedBytes()),
			uint64(b.GetQuotaBytes()),
		}
	}
	return all
}
