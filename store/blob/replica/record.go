package replica

import (
	"encoding/hex"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
	keys "github.com/wasmatrix/wasmatrix/store/kv/replica"
)

// overhead is what a blob counts against quotas besides its size and its name, in bytes. A file
// takes whole blocks.
const overhead = 4 << 10

// versions returns the current version of a name, if it has one, and its claims.
func versions(name *pb.BlobName) []*pb.BlobVersion {
	if name.GetCurrent() == nil {
		return name.GetClaims()
	}
	return append(slices.Clip(name.GetClaims()), name.GetCurrent())
}

// weigh returns the weight of a name. Only one of its versions can stay, so the largest one counts.
func weigh(name *pb.BlobName) (w keys.Weight) {
	if name.GetCurrent() != nil {
		w.Blobs, w.Bytes = 1, name.GetCurrent().GetSizeBytes()
	}
	for _, v := range versions(name) {
		w.Counted = max(w.Counted, v.GetSizeBytes()+overhead)
	}
	return w
}

func encode(name *pb.BlobName) ([]byte, error) {
	return proto.MarshalOptions{}.MarshalAppend(weigh(name).Append(nil), name)
}

func decode(value []byte) (*pb.BlobName, error) {
	name := &pb.BlobName{}
	_, rest, ok := keys.CutWeight(value)
	if !ok || proto.Unmarshal(rest, name) != nil || slices.ContainsFunc(versions(name), malformed) {
		return nil, capability.Errorf(capability.Internal, "the name of a blob is damaged, or needs a later version of wasmatrix")
	}
	return name, nil
}

func malformed(v *pb.BlobVersion) bool {
	return len(v.GetSha256()) != len(content.Hash{}) || v.GetSizeBytes() < 0 || v.GetSizeBytes() > capability.MaxBlob
}

// etagOf returns the ETag of a version, or "" for nil.
func etagOf(v *pb.BlobVersion) string { return hex.EncodeToString(v.GetSha256()) }

func describe(key string, v *pb.BlobVersion) *pb.BlobInfo {
	return &pb.BlobInfo{
		Key: key, SizeBytes: v.GetSizeBytes(), Etag: etagOf(v), ContentType: v.GetContentType(), Metadata: v.GetMetadata(),
		ModifiedAt: v.GetModifiedAt(),
	}
}

// Named returns the blob that a key of the replicated keys names, or nil if it has only claims.
func Named(key string, value []byte) (*pb.BlobInfo, error) {
	name, err := decode(value)
	if name.GetCurrent() == nil {
		return nil, err
	}
	return describe(key, name.GetCurrent()), nil
}
