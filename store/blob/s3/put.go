package s3

import (
	"bytes"
	"context"
	"crypto/md5" //nolint:gosec // the checksum that all servers know
	"encoding/base64"
	"io"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/s3client"
	"github.com/wasmatrix/wasmatrix/internal/stall"
)

// partSize is the memory of an upload. S3 wants parts of at least 5 MiB.
const partSize = 8 << 20

// Put implements [capability.Blobs]. The blob's time is this node's, and may differ a little from
// the server's.
func (s *Store) Put(
	ctx context.Context, bucket, key string, body io.Reader, o capability.PutOptions,
) (none capability.BlobInfo, err error) {
	charged := &ram.Buffering{Ctx: ctx, From: body, Most: partSize}
	defer charged.Release()
	u := &upload{Store: s, body: charged}
	if u.name, err = s.object(bucket, key); err != nil {
		return none, err
	}
	u.options = minio.PutObjectOptions{ContentType: o.ContentType, UserMetadata: headersOf(o.Metadata), DisableContentSha256: true}
	conditions, err := s.withConditions(ctx, u.options, bucket, key, o.If)
	if err != nil {
		return none, err
	}
	var stored minio.UploadInfo
	if err = u.fill(); err == nil && u.part.Len() < partSize {
		stored, err = u.whole(ctx, conditions)
	} else if err == nil {
		stored, err = u.inParts(ctx, conditions)
	}
	if err != nil {
		return none, err
	}
	return capability.BlobInfo{
		Key: key, Size: u.size, ETag: strings.Trim(stored.ETag, `"`), ContentType: o.ContentType, Metadata: o.Metadata,
		Modified: time.Now().UTC().Truncate(time.Second),
	}, nil
}

// headersOf returns metadata as headers. A value that a header would change is encoded as in
// RFC 2047.
func headersOf(metadata map[string]string) map[string]string {
	headers := map[string]string{}
	for name, value := range metadata {
		if value != strings.Join(strings.Fields(value), " ") || strings.Contains(value, "=?") ||
			strings.ContainsFunc(value, func(r rune) bool { return r > '~' }) {
			value = "=?utf-8?b?" + base64.StdEncoding.EncodeToString([]byte(value)) + "?="
		}
		headers["x-amz-meta-"+name] = value
	}
	return headers
}

// upload is one call of [Store.Put].
type upload struct {
	*Store

	name    string
	options minio.PutObjectOptions // without conditions
	body    io.Reader
	part    bytes.Buffer
	size    int64
	write   s3client.Write // the request that makes the blob appear
}

// fill reads the next part. One that isn't full is the last.
func (u *upload) fill() error {
	u.part.Reset()
	n, err := u.part.ReadFrom(io.LimitReader(u.body, partSize))
	if u.size += n; err != nil {
		return capability.FromError(err)
	}
	return nil
}

// send makes a request with the part.
func (u *upload) send(ctx context.Context, do func(ctx context.Context, part *bytes.Reader, checksum string) error) error {
	sum := md5.Sum(u.part.Bytes()) //nolint:gosec // see above
	return u.explainWrite(&u.write, stall.Do(ctx, u.timeout+s3client.StoreTime(u.part.Len()), func(ctx context.Context) error {
		return do(ctx, bytes.NewReader(u.part.Bytes()), base64.StdEncoding.EncodeToString(sum[:]))
	}))
}

func (u *upload) whole(ctx context.Context, o minio.PutObjectOptions) (stored minio.UploadInfo, _ error) {
	err := u.send(ctx, func(ctx context.Context, part *bytes.Reader, checksum string) (err error) {
		stored, err = u.client.PutObject(u.write.In(ctx), u.place.Name, u.name, part, part.Size(), checksum, "", o)
		return err
	})
	return stored, err
}

// inParts uploads a body whose first part was read.
func (u *upload) inParts(ctx context.Context, o minio.PutObjectOptions) (stored minio.UploadInfo, err error) {
	var (
		id    string
		parts []minio.CompletePart
	)
	err = u.send(ctx, func(ctx context.Context, _ *bytes.Reader, _ string) (err error) {
		id, err = u.client.NewMultipartUpload(ctx, u.place.Name, u.name, u.options)
		return err
	})
	if err != nil {
		return stored, err
	}
	for err == nil && u.part.Len() > 0 {
		err = u.send(ctx, func(ctx context.Context, part *bytes.Reader, checksum string) error {
			sent, err := u.client.PutObjectPart(ctx, u.place.Name, u.name, id, len(parts)+1, part, part.Size(),
				minio.PutObjectPartOptions{Md5Base64: checksum, DisableContentSha256: true})
			parts = append(parts, minio.CompletePart{PartNumber: len(parts) + 1, ETag: sent.ETag})
			return err
		})
		if err == nil {
			err = u.fill()
		}
	}
	if err == nil {
		joining, cancel := context.WithTimeout(ctx, u.timeout+time.Duration(len(parts))*time.Second)
		defer cancel()
		stored, err = u.client.CompleteMultipartUpload(u.write.In(joining), u.place.Name, u.name, id, parts, o)
		err = u.explainWrite(&u.write, err)
	}
	if err != nil {
		u.abort(ctx, id)
	}
	return stored, err
}

func (u *upload) abort(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), u.timeout)
	defer cancel()
	if err := u.client.AbortMultipartUpload(ctx, u.place.Name, u.name, id); err != nil {
		u.log.WarnContext(ctx, "can't delete the parts of a failed upload; give the bucket a rule that aborts incomplete uploads",
			"err", u.explain(err))
	}
}
