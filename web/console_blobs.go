package web

import (
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

func (v *visit) blobs() (_ *blob.Client, bucket string) {
	provider, bucket := v.store()
	return &blob.Client{
		ProviderID: provider, Timeout: electionTimeout,
		Nodes: func() []pb.BlobServiceClient { return []pb.BlobServiceClient{v.s.cfg.Blobs} },
	}, bucket
}

func showBlobs(v *visit) (g.Node, error) {
	all, err := ask(v, v.s.cfg.Blobs.ListBlobBuckets, &pb.ListBlobBucketsRequest{})
	var stores []string
	for _, b := range all.GetBuckets() {
		if v.owns(b.GetName()) {
			stores = append(stores, b.GetProviderId()+"/"+b.GetName())
		}
	}
	others := v.choose("Bucket", append(stores,
		v.grantedStores(capability.TypeBlob, func(string) string { return v.app.GetName() })...))
	if err != nil || others == nil {
		return g.If(err == nil, empty("The app has no blobs.")), err
	}
	blobs, bucket := v.blobs()
	prefix, last := v.query.Get("prefix"), ""
	page, more, err := blobs.List(v.ctx, bucket, prefix, v.query.Get("after"), perPage)
	if err != nil {
		return others, err
	}
	table := h.Table(rows(page, func(b capability.BlobInfo) g.Node {
		last = b.Key
		return h.Tr(cell("key", link(v.inList("blob", "key", b.Key), foreignCode(b.Key))), cell("size", size(uint64(b.Size))),
			cell("type", foreign(b.ContentType)), cell("modified", at(&b.Modified)))
	}, "key", "size", "type", "modified"))
	return g.Group{others,
		card("blobs", "Bucket "+plain(bucket), prefixForm(v), either(len(page) > 0, table, empty("No blobs.")),
			nextLink(more, v.at("blobs", "prefix", prefix, "after", last))),
		uploadForm(v.inList("blobs"), textField("key", "Key", "", h.Placeholder("the file’s name")),
			checkbox("replace", "Replace it if it exists")),
	}, nil
}

func uploadBlob(v *visit) (g.Node, error) {
	file, err := v.upload()
	if err != nil {
		return nil, err
	}
	name, o := v.field("key"), capability.PutOptions{ContentType: file.Header.Get("Content-Type")}
	if name == "" || strings.HasSuffix(name, "/") {
		name += file.FileName()
	}
	if v.field("replace") == "" {
		o.If.NoneMatch = "*"
	}
	blobs, bucket := v.blobs()
	if _, err = blobs.Put(v.ctx, bucket, name, file, o); blob.Is(err, capability.Conflict) {
		err = rpc.Errorf(rpc.InvalidRequest, "the blob %q exists; go back, and choose to replace it", name)
	}
	return v.done(err, v.inList("blob", "key", name))
}

func showBlob(v *visit) (g.Node, error) {
	blobs, bucket := v.blobs()
	open, err := blobs.Open(v.ctx, bucket, v.query.Get("key"))
	if err != nil {
		return nil, err
	}
	defer open.Close()
	return v.content(v.query.Get("key"), open, classed("muted", size(uint64(open.Size)), ", ", foreign(open.ContentType)),
		labels(pairs(open.Metadata)), form(v.inList("blob", "key", v.query.Get("key")), button("delete", "Delete")))
}

func deleteBlob(v *visit) (g.Node, error) {
	name := v.query.Get("key")
	if question := v.unconfirmed("Delete the blob "+name+"?", v.inList("blob", "key", name)); question != nil {
		return question, nil
	}
	blobs, bucket := v.blobs()
	_, err := blobs.Delete(v.ctx, bucket, name, "")
	return v.done(err, v.inList("blobs"))
}
