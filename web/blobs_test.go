package web

import (
	"context"
	"strings"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func (c *plainCluster) ListBlobBuckets(context.Context, *pb.ListBlobBucketsRequest) (*pb.ListBlobBucketsResponse, error) {
	_, _, _, down := c.state()
	return &pb.ListBlobBucketsResponse{Buckets: c.buckets}, down
}

func TestBucketsAreListedAndNearlyFullOnesAreAConcern(t *testing.T) {
	c := someCluster()
	c.providers = append(c.providers, &pb.ProviderStatus{Provider: &pb.Provider{ProviderId: "blob", ProviderType: "blob"}})
	c.buckets = []*pb.BlobBucket{
		{ProviderId: "blob", Name: "board", Blobs: 12345, SizeBytes: 3 << 20, UsedBytes: 4 << 20, QuotaBytes: 5 << 20},
		{ProviderId: "blob", Name: "shop", Blobs: 1, SizeBytes: 1, UsedBytes: 1, QuotaBytes: 5 << 20},
	}
	base := serve(t, c)
	for path, want := range map[string][]string{
		"/blobs": {">board<", ">shop<", "12,345", "3.0 MiB"}, "/": {"Bucket board has used 80% of its quota"}, "/v1/blobs": {"12345"},
	} {
		_, body := get(t, base+path)
		for _, text := range want {
			if !strings.Contains(body, text) || strings.Contains(body, "Bucket shop") {
				t.Errorf("%s has no %q: %s", path, text, body)
			}
		}
	}
}

func TestPageOfAnAppShowsHowFullItsVolumeIs(t *testing.T) {
	c := withApp(busyCluster(60))
	spec := c.instances[3].GetSpec()
	c.instances[3].Status = pb.InstanceStatus_INSTANCE_STATUS_RUNNING
	spec.Volume, spec.VolumeBytes = "/data", 7<<20
	c.providers = append(c.providers, &pb.ProviderStatus{Provider: &pb.Provider{ProviderId: "blob", ProviderType: "blob"}})
	c.buckets = []*pb.BlobBucket{{Name: "shop", SizeBytes: 1 << 20}, {Name: spec.GetName() + ".volume", SizeBytes: 6 << 20}}
	_, body := get(t, serve(t, c)+"/apps/shop")
	for _, text := range []string{"Volumes", "/data", "6.0 MiB", "7.0 MiB"} {
		if !strings.Contains(body, text) {
			t.Errorf("the page has no %q: %s", text, body)
		}
	}
}
