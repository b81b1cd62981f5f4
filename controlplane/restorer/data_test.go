package restorer

import (
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A restore to a time without data would delete all of it.
func TestRestoreNeedsSomeDataAtItsTime(t *testing.T) {
	for c, want := range map[*Change]bool{
		{Databases: []*pb.DatabaseComparison{{Now: &pb.DatabaseSummary{SizeBytes: 1}}}}:  false,
		{Databases: []*pb.DatabaseComparison{{Then: &pb.DatabaseSummary{SizeBytes: 1}}}}: true,
		{Buckets: &pb.RestoreBucketsResponse{Buckets: []*pb.BucketChange{{}}}}:           false,
		{Buckets: &pb.RestoreBucketsResponse{Buckets: []*pb.BucketChange{{Count: 1}}}}:   true,
	} {
		if err := c.NeedData(); (err == nil) != want {
			t.Errorf("%v and %v: %v", c.Databases, c.Buckets, err)
		}
	}
}
