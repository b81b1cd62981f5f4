package wasmatrix

import (
	"cmp"
	"iter"
	"strconv"
	"time"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

// Bucket is a bucket of blobs. It is also an [io/fs.FS], in which slashes in keys make directories.
type Bucket struct{ capability, bucket string }

// BlobInfo describes a blob.
type BlobInfo struct {
	Key         string
	Size        int64  // in bytes
	ETag        string // changes with the content; without quotes
	ContentType string
	Modified    time.Time
	Metadata    map[string]string
}

// Blobs returns the instance's own bucket, which it shares with the other components of its app.
func Blobs(capability string) Bucket { return Bucket{capability: capability} }

// Bucket returns another bucket. It needs the permission blob:bucket:NAME.
func (b Bucket) Bucket(name string) Bucket { return Bucket{b.capability, name} }

// Head returns the description of a blob, or [ErrNotFound].
func (b Bucket) Head(key string) (BlobInfo, error) {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	if _, err := abi.Called(abi.BlobHead(b.capability, b.bucket, key)); err != nil {
		return BlobInfo{}, err
	}
	return readBlobInfo(abi.Result()), nil
}

// Delete deletes a blob, if it exists.
func (b Bucket) Delete(key string) error { return b.delete(key, "") }

// DeleteIf deletes a blob if it has this ETag. Otherwise, it returns [ErrConflict].
func (b Bucket) DeleteIf(key, etag string) error {
	if etag == "" {
		return invalid("the ETag is empty; use Delete to delete a blob without a condition")
	}
	return b.delete(key, etag)
}

func (b Bucket) delete(key, ifMatch string) error {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	_, err := abi.Called(abi.BlobDelete(b.capability, b.bucket, key, ifMatch))
	return err
}

// List returns up to limit blobs (0 for the maximum of 1000) with a prefix that sort after the
// given key, in byte order, and whether there are more. Only [Bucket.Head] is sure to return their
// content type and metadata.
func (b Bucket) List(prefix, after string, limit int) (blobs []BlobInfo, more bool, err error) {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	if _, err := abi.Called(abi.BlobList(b.capability, b.bucket, prefix, after, int32(limit))); err != nil {
		return nil, false, err
	}
	for _, item := range abi.Items(abi.Result()) {
		blobs = append(blobs, readBlobInfo(item))
	}
	return blobs, abi.ResultNumber() != 0, nil
}

// All iterates over all blobs with a prefix, like [Bucket.List]. It stops after an error.
func (b Bucket) All(prefix string) iter.Seq2[BlobInfo, error] {
	return func(yield func(BlobInfo, error) bool) {
		for after := ""; ; {
			blobs, more, err := b.List(prefix, after, 0)
			if err != nil {
				yield(BlobInfo{}, err)
				return
			}
			for _, blob := range blobs {
				if !yield(blob, nil) {
					return
				}
				after = blob.Key
			}
			if !more {
				return
			}
		}
	}
}

// Reference returns the value of the response header Wasmatrix-Blob, with which the node sends a
// blob as the body. Most guests call wasmhttp.ServeBlob instead. Don't show the value to clients.
func (b Bucket) Reference(key string) (string, error) {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	if _, err := abi.Called(abi.BlobReference(b.capability, b.bucket, key)); err != nil {
		return "", err
	}
	return string(abi.Result()), nil
}

// URLOptions describes what a signed URL allows.
type URLOptions struct {
	// Method is GET, which also allows HEAD, or PUT. The default is GET.
	Method string
	// Expires is how long the URL works. The default is 15 minutes, and the limit is 7 days.
	Expires time.Duration
	// ContentType is the type that an upload must have, or that a download gets in place of the
	// blob's own. Optional.
	ContentType string
	// MaxSize limits an upload, in bytes. The default is the limit of all blobs.
	MaxSize int64
	// IfAbsent allows an upload only while the key doesn't exist, so that it can't be replaced.
	IfAbsent bool
	// Route is the path of a route of the app, such as "/api". The default is the route of the current
	// request, or else "/".
	Route string
}

// SignURL returns a URL with which anybody can download or upload a blob, without a guest. It has
// no scheme and host. The instance needs the permission for that itself, and so does the instance
// that serves the route.
func (b Bucket) SignURL(key string, o URLOptions) (string, error) {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	expires := abi.Milliseconds(o.Expires)
	if o.Expires < 0 { // rounding must not turn it into the default
		expires = min(expires, -1)
	}
	if _, err := abi.Called(abi.BlobSign(
		b.capability, b.bucket, key, cmp.Or(o.Method, "GET"), o.Route, o.ContentType, expires, o.MaxSize, blobFlags(o.IfAbsent),
	)); err != nil {
		return "", err
	}
	return string(abi.Result()), nil
}

func blobFlags(ifAbsent bool) uint32 {
	if ifAbsent {
		return 1
	}
	return 0
}

// readBlobInfo decodes a description of docs/reference/guest-abi.md.
func readBlobInfo(description []byte) BlobInfo {
	items := abi.Items(description)
	size, _ := strconv.ParseInt(string(items[1]), 10, 64) // the host writes valid numbers
	modified, _ := strconv.ParseInt(string(items[4]), 10, 64)
	info := BlobInfo{
		Key: string(items[0]), Size: size, ETag: string(items[2]), ContentType: string(items[3]), Modified: time.UnixMilli(modified),
	}
	for fields := items[5:]; len(fields) >= 2; fields = fields[2:] {
		if info.Metadata == nil {
			info.Metadata = map[string]string{}
		}
		info.Metadata[string(fields[0])] = string(fields[1])
	}
	return info
}

func invalid(message string) error { return &Error{Status: ErrInvalidRequest.Status, Message: message} }
