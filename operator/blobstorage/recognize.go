package blobstorage

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/backup/store"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob/replica"
)

// resembling returns the known location that an address most likely means.
func resembling(setting *pb.BlobStorageSettings, at *pb.BackupStorage, current string) string {
	for _, name := range append([]string{current}, slices.Sorted(maps.Keys(setting.GetLocations()))...) {
		if matches(at, setting.GetLocations()[name]) {
			return name
		}
	}
	return current
}

// matches reports whether an address has a known URL, and no other endpoint.
func matches(at, known *pb.BackupStorage) bool {
	return at.GetUrl() == known.GetUrl() && cmp.Or(at.GetEndpoint(), known.GetEndpoint()) == known.GetEndpoint()
}

// directory is the cluster's part of a location, with the least number of its objects.
type directory struct {
	name    string // "" if there is none
	objects int64
}

func directoryIn(location string, now *pb.BlobContentsStatus) directory {
	if location == now.GetLocation() {
		return directory{now.GetFolder(), now.GetS3Contents()}
	}
	for _, former := range now.GetFormerFolders() {
		if name, ok := strings.CutSuffix(former, " in "+location); ok {
			return directory{name: name}
		}
	}
	return directory{}
}

// inherit fills in what a repeated command has left out. Stored credentials are never sent to
// another endpoint.
func inherit(at, known *pb.BackupStorage) {
	if !matches(at, known) {
		return
	}
	at.Endpoint, at.Region = known.GetEndpoint(), cmp.Or(at.GetRegion(), known.GetRegion())
	if at.GetAccessKeyId()+at.GetSecretAccessKey() == "" {
		at.AccessKeyId, at.SecretAccessKey = known.GetAccessKeyId(), known.GetSecretAccessKey()
		at.SessionToken = known.GetSessionToken()
	}
}

// test returns an error unless a bucket works, and reports whether it is the known one. Its name
// doesn't tell: another service or account may have an empty bucket of that name, or an old copy.
func test(ctx context.Context, at, known *pb.BackupStorage, own directory) (same bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	bucket, err := open(at)
	if err != nil {
		return false, err
	}
	defer bucket.Client.Close()
	if err := bucket.Probe(ctx); err != nil || at.GetUrl() != known.GetUrl() {
		return false, err
	}
	if proto.Equal(at, known) {
		return true, nil
	}
	old, err := open(known)
	if err != nil {
		return false, err
	}
	defer old.Client.Close()
	same, sure, err := shareObjects(ctx, bucket, old)
	switch {
	case err != nil:
		return false, bucket.Client.Explain(bucket.Bucket, err)
	case sure:
		return same, nil
	case at.GetEndpoint() == known.GetEndpoint(): // the old key was revoked
		own.objects = min(own.objects, 1)
	}
	return own.isIn(ctx, bucket)
}

// shareObjects reports whether an object that one client writes appears for an older client. That
// is not sure if the older client no longer works.
func shareObjects(ctx context.Context, s, old replica.S3) (shared, sure bool, _ error) {
	name := path.Join(s.Prefix, "probe", rand.Text())
	options := minio.PutObjectOptions{SendContentMd5: true, DisableContentSha256: true} // Object Lock needs a checksum
	if _, err := s.Client.Client.PutObject(ctx, s.Bucket, name, strings.NewReader("1"), 1, options); err != nil {
		return false, false, err
	}
	brief, cancel := context.WithTimeout(ctx, probeTime/3)
	defer cancel()
	_, err := old.Client.StatObject(brief, s.Bucket, name, minio.StatObjectOptions{})
	return err == nil, err == nil || minio.ToErrorResponse(err).Code == minio.NoSuchKey,
		s.Client.RemoveObject(ctx, s.Bucket, name, minio.RemoveObjectOptions{})
}

// isIn reports whether a bucket has the directory. It returns an error if that has too few objects,
// as far as there is time to count them.
func (d directory) isIn(ctx context.Context, s replica.S3) (bool, error) {
	const mostCounted = 5000
	var count int64
	for o := range s.Client.ListObjectsIter(ctx, s.Bucket, minio.ListObjectsOptions{Prefix: path.Join(s.Prefix, d.name) + "/"}) {
		if o.Err != nil {
			return false, s.Client.Explain(s.Bucket, o.Err)
		}
		if count++; count >= min(d.objects, mostCounted) {
			return true, nil
		}
	}
	if count > 0 && ctx.Err() == nil {
		return false, fmt.Errorf("it has only %d of the cluster's %d objects; if it is a copy, complete it, or choose another prefix",
			count, d.objects)
	}
	return d.objects == 0, ctx.Err()
}

// keepsVersions reports whether a bucket keeps what the cluster deletes.
func keepsVersions(ctx context.Context, at *pb.BackupStorage) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTime/3)
	defer cancel()
	bucket, err := store.Open(at)
	if err != nil {
		return false, err
	}
	state, err := store.Protection(ctx, bucket.In("probe"))
	return state == store.Protected || state == store.Changeable || state == store.Locked, err
}
