//go:build !wasip1

package wasmatrixtest

import (
	"context"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
	"github.com/wasmatrix/wasmatrix/store/blob/links"
	"github.com/wasmatrix/wasmatrix/store/blob/stream"
)

// lastBlobOfGuest separates the ids of the guest's readers and writers from those of the test.
const lastBlobOfGuest = 1 << 30

// blobsOf returns the table for the id of a capability.
func (h *host) blobsOf(id string) *stream.Table {
	if strings.HasPrefix(id, ofTester) {
		return &h.testerBlobs
	}
	return &h.guestBlobs
}

// blobsWith returns the table that has a reader or a writer.
func (h *host) blobsWith(handle int32) *stream.Table {
	if handle > lastBlobOfGuest {
		return &h.testerBlobs
	}
	return &h.guestBlobs
}

func (h *host) BlobHead(id, bucket, key string) abi.Answer {
	return h.call(func(ctx context.Context) (abi.Answer, error) {
		info, err := h.sessionOf(id).Blobs(id).Head(ctx, bucket, key)
		return abi.Answer{Result: list(stream.Describe(info)...)}, err
	})
}

func (h *host) BlobGet(id, bucket, key string, offset, length int64, ifMatch string) abi.Answer {
	return h.call(func(ctx context.Context) (abi.Answer, error) {
		bytes := stream.Range{Offset: offset, Length: length}
		handle, info, err := h.blobsOf(id).Get(ctx, h.sessionOf(id), blobName(id, bucket, key), bytes, ifMatch)
		return abi.Answer{Value: handle, Result: list(stream.Describe(info)...)}, err
	})
}

func (h *host) BlobRead(reader int32, to []byte) abi.Answer {
	return h.call(func(context.Context) (abi.Answer, error) {
		n, err := h.blobsWith(reader).Read(reader, to)
		return abi.Answer{Value: int32(n)}, err
	})
}

func (h *host) BlobPut(id, bucket, key, contentType string, metadata []byte, ifMatch string, flags uint32) abi.Answer {
	return h.call(func(ctx context.Context) (abi.Answer, error) {
		var fields []string
		for _, item := range abi.Items(metadata) {
			fields = append(fields, string(item))
		}
		o, err := stream.PutOptions(contentType, fields, ifMatch, flags)
		if err != nil {
			return abi.Answer{}, err
		}
		handle, err := h.blobsOf(id).Put(ctx, h.sessionOf(id), blobName(id, bucket, key), o)
		return abi.Answer{Value: handle}, err
	})
}

func (h *host) BlobWrite(writer int32, data []byte) abi.Answer {
	return h.call(func(context.Context) (abi.Answer, error) {
		return abi.Answer{}, h.blobsWith(writer).Write(writer, data)
	})
}

func (h *host) BlobCommit(writer int32) abi.Answer {
	return h.call(func(context.Context) (abi.Answer, error) {
		info, err := h.blobsWith(writer).Commit(writer)
		return abi.Answer{Result: list(stream.Describe(info)...)}, err
	})
}

func (h *host) BlobClose(handle int32) { h.blobsWith(handle).Close(handle) }

func (h *host) BlobDelete(id, bucket, key, ifMatch string) abi.Answer {
	return h.call(func(ctx context.Context) (abi.Answer, error) {
		_, err := h.sessionOf(id).Blobs(id).Delete(ctx, bucket, key, ifMatch)
		return abi.Answer{}, err
	})
}

func (h *host) BlobList(id, bucket, prefix, after string, limit int32) abi.Answer {
	return h.call(func(ctx context.Context) (abi.Answer, error) {
		if limit < 0 {
			return invalid("limit %d: want 1 to %d blobs, or 0 for the maximum", limit, capability.MaxList)
		}
		blobs, more, err := h.sessionOf(id).Blobs(id).List(ctx, bucket, prefix, after, int(limit))
		a := abi.Answer{Value: int32(len(blobs)), Number: int64(truth(more))}
		for _, info := range blobs {
			a.Result = abi.AppendItem(a.Result, string(list(stream.Describe(info)...)))
		}
		return a, err
	})
}

func (h *host) BlobReference(id, bucket, key string) abi.Answer {
	return h.call(func(ctx context.Context) (abi.Answer, error) {
		reference, err := h.links.Reference(ctx, h.guest, blobName(strings.TrimPrefix(id, ofTester), bucket, key))
		return abi.Answer{Result: []byte(reference)}, err
	})
}

// BlobSign uses the guest's grants, which also apply when the URL is served.
func (h *host) BlobSign(id, bucket, key, method, route, contentType string, expires, maxSize int64, flags uint32) abi.Answer {
	return h.call(func(ctx context.Context) (abi.Answer, error) {
		absent, err := stream.IfAbsent(flags)
		if err != nil {
			return abi.Answer{}, err
		}
		signed, err := h.links.Sign(ctx, h.guest, links.URL{
			Name: blobName(strings.TrimPrefix(id, ofTester), bucket, key), Method: method, Route: route, ContentType: contentType,
			Expires: milliseconds(expires), MaxSize: maxSize, IfAbsent: absent,
		})
		return abi.Answer{Result: []byte(signed)}, err
	})
}

func blobName(id, bucket, key string) stream.Name {
	return stream.Name{CapabilityID: id, Bucket: bucket, Key: key}
}
