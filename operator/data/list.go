package data

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// quotasWithin is how long a list of databases waits for their quotas.
const quotasWithin = 500 * time.Millisecond

// Filter reports whether a database belongs in a list. slow is true if it has slow statements.
type Filter func(providerID, name string, size uint64, slow bool) bool

// ListDatabases implements the RPC. Viewers may call it, and the values in statements are data, so
// they never leave the leader.
func (s *Service) ListDatabases(ctx context.Context, req *pb.ListDatabasesRequest) (resp *pb.ListDatabasesResponse, _ error) {
	resp = &pb.ListDatabasesResponse{}
	err := s.serve(ctx, s.databases, work{
		here: func() (err error) {
			resp, err = s.list(ctx, req)
			return err
		},
		unfounded: nothing,
		there: func(ctx context.Context, next pb.DataServiceClient) (err error) {
			resp, err = next.ListDatabases(ctx, req)
			return err
		},
	})
	return resp, err
}

func (s *Service) list(ctx context.Context, req *pb.ListDatabasesRequest) (*pb.ListDatabasesResponse, error) {
	quotaOf := s.quotas(ctx)
	page := func(total int) (from, to int) { return pageOf(req, total) }
	some, total, err := s.cfg.Databases.List(ctx, req.GetDeleted(), filterOf(req, quotaOf), page)
	for _, d := range some {
		d.QuotaBytes = quotaOf(d.GetProviderId(), d.GetName())
		for _, slow := range d.GetSlowStatements() {
			slow.Text = sqltext.Redact(slow.GetText())
		}
	}
	return &pb.ListDatabasesResponse{Databases: some, Total: uint32(total), Now: timestamppb.New(s.cfg.Databases.Time())}, err
}

// quotas returns a function that returns the quota of a database, or 0 for a volume or if it is
// unknown. Only the leader of the metadata knows it, and the list must not depend on that leader.
func (s *Service) quotas(ctx context.Context) func(providerID, name string) uint64 {
	known, left := map[string]uint64{}, quotasWithin
	return func(providerID, name string) uint64 {
		if capability.IsVolume(providerID, name) {
			return 0
		}
		quota, asked := known[providerID]
		if !asked {
			began := time.Now()
			ctx, cancel := context.WithTimeout(ctx, left)
			defer cancel()
			p, _ := s.provider(ctx, providerID) // without an answer, the quota is unknown
			quota, left = uint64(p.GetQuotaBytes()), left-time.Since(began)
			known[providerID] = quota
		}
		return quota
	}
}

// Choose returns the response to a request, given all existing databases with their quotas.
func Choose(all []*pb.Database, req *pb.ListDatabasesRequest) *pb.ListDatabasesResponse {
	all = slices.DeleteFunc(slices.Clone(all), func(d *pb.Database) bool {
		keep := filterOf(req, func(_, _ string) uint64 { return d.GetQuotaBytes() })
		return req.GetDeleted() || !keep(d.GetProviderId(), d.GetName(), d.GetSizeBytes(), len(d.GetSlowStatements()) > 0)
	})
	from, to := pageOf(req, len(all))
	return &pb.ListDatabasesResponse{Databases: all[from:to], Total: uint32(len(all))}
}

func filterOf(req *pb.ListDatabasesRequest, quotaOf func(providerID, name string) uint64) Filter {
	return func(providerID, name string, size uint64, slow bool) bool {
		switch {
		case req.GetName() != "" && name != req.GetName(), req.GetSlow() && !slow:
			return false
		case req.GetMinQuotaUsed() > 0:
			quota := quotaOf(providerID, name)
			return quota > 0 && float64(size)/float64(quota) >= req.GetMinQuotaUsed()
		}
		return true
	}
}

// pageOf returns which of the chosen databases a request asks for.
func pageOf(req *pb.ListDatabasesRequest, total int) (from, to int) {
	from = int(min(uint64(req.GetSkip()), uint64(total)))
	if req.GetLimit() == 0 {
		return from, total
	}
	return from, int(min(uint64(from)+uint64(req.GetLimit()), uint64(total)))
}

// Survey lists what the control plane checks for problems, as far as it can.
func (s *Service) Survey(ctx context.Context) (problem.Data, error) {
	databases, databasesErr := s.ListDatabases(ctx, &pb.ListDatabasesRequest{MinQuotaUsed: problem.NearlyFull})
	queues, queuesErr := s.ListQueues(ctx, &pb.ListQueuesRequest{})
	keys, keysErr := s.ListKeyBuckets(ctx, &pb.ListKeyBucketsRequest{})
	blobs, blobsErr := blobService{cfg: s.cfg}.ListBlobBuckets(ctx, &pb.ListBlobBucketsRequest{})
	return problem.Data{
		Databases: databases.GetDatabases(), Queues: queues.GetQueues(), Keys: keys.GetBuckets(), Blobs: blobs.GetBuckets(),
	}, cmp.Or(databasesErr, queuesErr, keysErr, blobsErr)
}
