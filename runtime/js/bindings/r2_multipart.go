package bindings

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/store/blob/stream"
)

const (
	// An upload is the blob r2Uploads+ID, which has the object's key as its content, and the object's
	// metadata. Its parts are the blobs r2Uploads+ID/N, where N has five digits.
	r2Uploads = reserved + "uploads/"
	// r2Abandoned is the age at which an upload is aborted, as in R2.
	r2Abandoned = 7 * 24 * time.Hour

	maxParts  = 10_000
	leastPart = 5 << 20 // bytes of each but the last
	// longestPart is more than the number and the ETag of a part have as JSON, in bytes.
	longestPart = 128
)

var (
	errR2NoUpload   = &r2Refusal{10024, "The specified multipart upload does not exist."}
	errR2Part       = &r2Refusal{10025, "One or more of the specified parts could not be found."}
	errR2SmallPart  = &r2Refusal{10011, "Your proposed upload is smaller than the minimum allowed object size."}
	errR2PartsSizes = &r2Refusal{10048, "There was a problem with the multipart upload."}
)

type part struct {
	Number int    `json:"partNumber"`
	ETag   string `json:"etag"`
	size   int64
}

// upload is a multipart upload. Completing it copies the parts into one blob.
type upload struct {
	bucket

	key, uploadID string
}

// uploadOf returns the upload whose bucket, key and id are the first arguments.
func uploadOf(c *native.Call, method string) (u upload, err error) {
	u.key, u.uploadID = c.Text(1), c.Text(2)
	if age, valid := ageOf(u.uploadID); !valid || age > r2Abandoned {
		return u, r2Error(method, errR2NoUpload)
	}
	u.bucket, err = bucketOf(c, method, u.key)
	return u, err
}

func (u upload) partKey(number int) string {
	return fmt.Sprintf("%s%s/%05d", r2Uploads, u.uploadID, number)
}

// find returns the blob of the upload.
func (u upload) find(ctx context.Context) (info capability.BlobInfo, err error) {
	r, err := stream.Open(ctx, u.session, u.blob(r2Uploads+u.uploadID))
	if is(err, capability.NotFound) {
		return info, errR2NoUpload
	} else if err != nil {
		return info, err
	}
	defer r.Close()
	key, err := io.ReadAll(io.LimitReader(r, capability.MaxKey+1))
	if err == nil && string(key) != u.key {
		err = errR2NoUpload
	}
	return r.BlobInfo, err
}

// r2CreateUpload takes a bucket, a key and attributes, and returns the id.
func r2CreateUpload(c *native.Call) (any, error) {
	const method = "createMultipartUpload"
	var a attributes
	key, id := c.Text(1), newID()
	c.Decode(2, &a)
	b, err := bucketOf(c, method, key)
	if err != nil {
		return nil, err
	}
	o, err := a.putOptions()
	if err == nil {
		c.Block(func() {
			if _, err = b.store(c.Ctx, r2Uploads+id, strings.NewReader(key), o); err == nil {
				b.left.note(b.sweep(c.Ctx))
			}
		})
	}
	return id, r2Error(method, err)
}

// r2UploadPart takes an upload, the number of a part and its body.
func r2UploadPart(c *native.Call) (any, error) {
	const method = "uploadPart"
	number := c.Int(3)
	if number < 1 || number > maxParts {
		return nil, native.TypeError("Part number must be between 1 and %d (inclusive). Actual value was: %d", maxParts, number)
	}
	u, err := uploadOf(c, method)
	if err != nil {
		return nil, err
	}
	return withBody(c, 4, func(ctx context.Context, body io.Reader) (any, error) {
		info, err := u.find(ctx)
		if err == nil {
			info, err = u.store(ctx, u.partKey(number), body, capability.PutOptions{})
		}
		return r2Result(method, &part{Number: number, ETag: info.ETag}, err)
	})
}

// r2CompleteUpload takes an upload and its parts.
func r2CompleteUpload(c *native.Call) (any, error) {
	const method = "completeMultipartUpload"
	var parts []part
	c.DecodeUpTo(maxParts*longestPart, 3, &parts)
	u, err := uploadOf(c, method)
	if err != nil {
		return nil, err
	}
	o, err := blocking(c, func(ctx context.Context) (*object, error) { return u.complete(ctx, parts) })
	return r2Result(method, o, err)
}

func (u upload) complete(ctx context.Context, parts []part) (*object, error) {
	info, err := u.find(ctx)
	if err != nil {
		return nil, err
	}
	size, err := u.check(ctx, parts)
	if err != nil {
		return nil, err
	}
	body := &joined{upload: u, parts: parts}
	defer body.close()
	read := readerFunc(func(p []byte) (int, error) { return body.read(ctx, p) })
	info, err = u.store(ctx, u.key, read, capability.PutOptions{ContentType: info.ContentType, Metadata: info.Metadata, Size: &size})
	if err != nil {
		return nil, err
	}
	u.left.note(u.abort(ctx))
	return objectOf(info), nil
}

// check sorts the parts, and returns their size. It applies the rules of R2.
func (u upload) check(ctx context.Context, parts []part) (size int64, err error) {
	stored, err := u.all(ctx, r2Uploads+u.uploadID)
	if err != nil {
		return 0, err
	}
	slices.SortFunc(parts, func(a, b part) int { return cmp.Compare(a.Number, b.Number) })
	for n, p := range parts {
		blob, ok := stored[u.partKey(p.Number)]
		if !ok || blob.ETag != p.ETag || n > 0 && parts[n-1].Number == p.Number {
			return 0, errR2Part
		}
		parts[n].size, size = blob.Size, size+blob.Size
	}
	for n, p := range parts {
		switch last := n == len(parts)-1; {
		case !last && p.size < leastPart:
			return 0, errR2SmallPart
		case !last && p.size != parts[0].size, p.size > parts[0].size:
			return 0, errR2PartsSizes
		}
	}
	return size, nil
}

// joined reads parts one after another.
type joined struct {
	upload

	parts []part
	open  *stream.Reader
}

func (j *joined) read(ctx context.Context, p []byte) (n int, err error) {
	if len(j.parts) == 0 {
		return 0, io.EOF
	}
	if j.open == nil {
		j.open, err = stream.Open(ctx, j.session, j.blob(j.partKey(j.parts[0].Number)))
		if is(err, capability.NotFound) || err == nil && j.open.ETag != j.parts[0].ETag {
			return 0, errR2Part
		} else if err != nil {
			return 0, err
		}
	}
	if n, err = j.open.Read(p); err == io.EOF { //nolint:errorlint // a wrapped one is a broken connection
		j.close()
		j.parts, err = j.parts[1:], nil
	}
	return n, err
}

func (j *joined) close() {
	if j.open != nil {
		j.open.Close()
		j.open = nil
	}
}

// r2AbortUpload succeeds if the upload has ended already.
func r2AbortUpload(c *native.Call) (any, error) {
	const method = "abortMultipartUpload"
	u, err := uploadOf(c, method)
	if err != nil {
		return nil, err
	}
	c.Block(func() {
		if _, err = u.find(c.Ctx); err == nil {
			err = u.abort(c.Ctx)
		} else if errors.Is(err, errR2NoUpload) {
			err = nil
		}
	})
	return nil, r2Error(method, err)
}

// abort removes the upload and its parts. The sweep finds a part that arrives later.
func (u upload) abort(ctx context.Context) error {
	stored, err := u.all(ctx, r2Uploads+u.uploadID)
	if err != nil {
		return err
	}
	return u.remove(ctx, slices.Sorted(maps.Keys(stored)))
}

// sweep removes some blobs of abandoned uploads. They come first, as ids begin with their time.
func (b bucket) sweep(ctx context.Context) error {
	if permissions := b.grant.GetPermissions(); !slices.Contains(permissions, capability.BlobRead) ||
		!slices.Contains(permissions, capability.BlobDelete) {
		return nil
	}
	blobs, _, err := b.blobs.List(ctx, b.name, r2Uploads, "", 0)
	var keys []string
	for _, blob := range blobs {
		id, _, _ := strings.Cut(strings.TrimPrefix(blob.Key, r2Uploads), "/")
		if age, _ := ageOf(id); age > r2Abandoned {
			keys = append(keys, blob.Key)
		}
	}
	return cmp.Or(err, b.remove(ctx, keys))
}

// all returns the blobs with a prefix, by their keys.
func (b bucket) all(ctx context.Context, prefix string) (map[string]capability.BlobInfo, error) {
	all := map[string]capability.BlobInfo{}
	for after := ""; ; {
		blobs, more, err := b.blobs.List(ctx, b.name, prefix, after, 0)
		for _, blob := range blobs {
			all[blob.Key], after = blob, blob.Key
		}
		if !more || len(blobs) == 0 || err != nil {
			return all, err
		}
	}
}
