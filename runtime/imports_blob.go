package runtime

import (
	"context"
	"math"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/blob/links"
	"github.com/wasmatrix/wasmatrix/store/blob/stream"
)

// blobArg is a capability, a bucket and a key.
var blobArg = params(textArg, textArg, textArg)

var _ = offerFunctions([]hostFunction{
	{"blob_head", blobArg, i32, blobHead, isCall},
	{"blob_get", params(blobArg, longArg, longArg, textArg), i32, blobGet, isCall},
	{"blob_read", params(numberArg, textArg), i32, blobRead, isCall},
	{"blob_put", params(blobArg, textArg, textArg, textArg, numberArg), i32, blobPut, isCall},
	{"blob_write", params(numberArg, textArg), i32, blobWrite, isCall},
	{"blob_commit", numberArg, i32, blobCommit, isCall},
	{"blob_close", numberArg, i32, blobClose, isClose},
	{"blob_delete", params(blobArg, textArg), i32, blobDelete, isCall},
	{"blob_list", params(textArg, textArg, textArg, textArg, numberArg), i32, blobList, isCall},
	{"blob_reference", blobArg, i32, blobReference, isCall},
	{"blob_sign", params(blobArg, textArg, textArg, textArg, longArg, longArg, numberArg), i32, blobSign, isCall},
})

// takeBlob takes the first arguments of most calls.
func takeBlob(h *host) (n stream.Name) {
	n.CapabilityID, n.Bucket, n.Key = h.where()
	return n
}

func blobHead(ctx context.Context, h *host) (int64, error) {
	n := takeBlob(h)
	s, err := h.ready()
	if err != nil {
		return 0, err
	}
	info, err := s.Blobs(n.CapabilityID).Head(ctx, n.Bucket, n.Key)
	h.result = list(stream.Describe(info)...)
	return 0, err
}

func blobGet(ctx context.Context, h *host) (int64, error) {
	n := takeBlob(h)
	bytes, ifMatch := stream.Range{Offset: h.takeLong(), Length: h.takeLong()}, h.text("the ETag")
	s, err := h.ready()
	if err != nil {
		return 0, err
	}
	id, info, err := h.blobs.Get(ctx, s, n, bytes, ifMatch)
	h.result = list(stream.Describe(info)...)
	return int64(id), err
}

func blobRead(_ context.Context, h *host) (int64, error) {
	id, to := int32(h.take()), h.bytes("the buffer for the blob", math.MaxInt32)
	if _, err := h.ready(); err != nil {
		return 0, err
	}
	n, err := h.blobs.Read(id, to)
	return int64(n), err
}

func blobPut(ctx context.Context, h *host) (int64, error) {
	n, contentType := takeBlob(h), h.text("the content type")
	metadata, ok := readList(h.bytes("the metadata", maxText))
	if !ok || len(metadata)%2 != 0 {
		h.refuse(invalidArgument("the metadata is not a list of names and values, each with its length before it"))
	}
	o, err := stream.PutOptions(contentType, metadata, h.text("the ETag"), h.take())
	h.refuse(err)
	s, err := h.ready()
	if err != nil {
		return 0, err
	}
	id, err := h.blobs.Put(ctx, s, n, o)
	return int64(id), err
}

func blobWrite(_ context.Context, h *host) (int64, error) {
	id, data := int32(h.take()), h.bytes("the part of the blob", math.MaxInt32)
	if _, err := h.ready(); err != nil {
		h.blobs.Close(id) // the blob would lack this part
		return 0, err
	}
	return 0, h.blobs.Write(id, data)
}

func blobCommit(_ context.Context, h *host) (int64, error) {
	id := int32(h.take())
	if _, err := h.ready(); err != nil {
		return 0, err
	}
	info, err := h.blobs.Commit(id)
	h.result = list(stream.Describe(info)...)
	return 0, err
}

func blobClose(_ context.Context, h *host) (int64, error) {
	h.blobs.Close(int32(h.take()))
	return 0, nil
}

func blobDelete(ctx context.Context, h *host) (int64, error) {
	n, ifMatch := takeBlob(h), h.text("the ETag")
	s, err := h.ready()
	if err != nil {
		return 0, err
	}
	_, err = s.Blobs(n.CapabilityID).Delete(ctx, n.Bucket, n.Key, ifMatch)
	return 0, err
}

func blobList(ctx context.Context, h *host) (int64, error) {
	id, bucket := h.takeCapability(), h.takeBucket()
	prefix, after := h.text("the prefix"), h.text("the key to begin after")
	limit := int32(h.take())
	if limit < 0 {
		h.refuse(invalidArgument("limit %d: want 1 to %d blobs, or 0 for the maximum", limit, capability.MaxList))
	}
	s, err := h.ready()
	if err != nil {
		return 0, err
	}
	blobs, more, err := s.Blobs(id).List(ctx, bucket, prefix, after, int(limit))
	for _, info := range blobs {
		h.result = appendItem(h.result, list(stream.Describe(info)...))
	}
	h.number = truth(more)
	return int64(len(blobs)), err
}

// linked is like [host.ready], for the calls that need the instance's links.
func linked(h *host) (*capability.Session, error) {
	s, err := h.ready()
	if err == nil && h.spec.Links == nil {
		err = capability.Errorf(capability.Unavailable, "this guest doesn't run on a node, so no HTTP client can reach its blobs")
	}
	return s, err
}

func blobReference(ctx context.Context, h *host) (int64, error) {
	n := takeBlob(h)
	s, err := linked(h)
	if err != nil {
		return 0, err
	}
	reference, err := h.spec.Links.Reference(ctx, s, n)
	h.result = []byte(reference)
	return 0, err
}

func blobSign(ctx context.Context, h *host) (_ int64, err error) {
	u := links.URL{
		Name: takeBlob(h), Method: h.text("the method"), Route: h.text("the route"), ContentType: h.text("the content type"),
		Expires: h.takeTime(), MaxSize: h.takeLong(),
	}
	u.IfAbsent, err = stream.IfAbsent(h.take())
	h.refuse(err)
	s, err := linked(h)
	if err != nil {
		return 0, err
	}
	if r := h.spec.Request; r != nil && u.Route == "" {
		u.Route = r.Pattern
	}
	signed, err := h.spec.Links.Sign(ctx, s, u)
	h.result = []byte(signed)
	return 0, err
}
