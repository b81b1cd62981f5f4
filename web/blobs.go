package web

import (
	"context"
	"net/http"
	"time"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func (s *Server) listBuckets(ctx context.Context, timeout time.Duration) ([]api.BlobBucket, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := s.cfg.Blobs.ListBlobBuckets(ctx, &pb.ListBlobBucketsRequest{})
	return api.FromBlobBuckets(resp.GetBuckets()), err
}

func (s *Server) blobBuckets(w http.ResponseWriter, r *http.Request) {
	all, err := s.listBuckets(r.Context(), callTimeout)
	if err != nil {
		s.fail(w, r, err)
		return
	}
	writeJSON(w, http.StatusOK, all)
}

// BlobBuckets returns the buckets of blobs that the voters store.
func (m *moment) BlobBuckets() ([]api.BlobBucket, error) {
	return m.blobBuckets.get(func() ([]api.BlobBucket, error) {
		all, err := m.s.listBuckets(m.ctx, probeTimeout)
		return all, m.s.explain(err)
	})
}

func usedShare(b api.BlobBucket) float64 { return shareOf(b.UsedBytes, b.QuotaBytes).of }

// bucketList is one page of buckets.
type bucketList struct {
	pages

	Buckets []api.BlobBucket
}

func loadBuckets(m *moment, q question) (bucketList, error) {
	all, err := m.BlobBuckets()
	from := min((q.page()-1)*perPage, len(all))
	return bucketList{q.pages(len(all)), all[from:min(from+perPage, len(all))]}, err
}

func showBuckets(l bucketList) g.Node {
	if l.Total == 0 {
		return empty("No blobs. Give a guest a bucket with ", code("wasmatrix run --capability blob=blob:write MODULE.wasm"), ".")
	}
	row := func(b api.BlobBucket) g.Node {
		return h.Tr(key(b.ProviderID+"/"+b.Name),
			cell("name", foreign(b.Name)),
			cell("provider", foreign(b.ProviderID)),
			cell("blobs", count(b.Blobs)),
			cell("size", either(usedShare(b) >= problem.NearlyFull, alarming(size(b.SizeBytes)), mix(size(b.SizeBytes)))),
			cell("quota", orDash(b.QuotaBytes > 0, size(b.QuotaBytes))))
	}
	return g.Group{
		h.Table(h.Class("list"), caption(count(l.Total), " buckets on the voters"),
			rows(l.Buckets, row, "name", "provider", "blobs", "size", "quota")),
		pager(l.pages),
	}
}
