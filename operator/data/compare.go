package data

import (
	"cmp"
	"context"
	"errors"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/backup/inspect"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// CompareDatabases implements the RPC.
func (s *Service) CompareDatabases(ctx context.Context, req *pb.CompareDatabasesRequest) (*pb.CompareDatabasesResponse, error) {
	resp := &pb.CompareDatabasesResponse{Now: timestamppb.New(s.cfg.Databases.Time())}
	err := s.serve(ctx, s.databases, work{
		here: func() error {
			if err := s.checkPast(req.GetAt().AsTime()); err != nil {
				return err
			}
			c, err := s.cfg.Databases.Compare(ctx, req)
			if err != nil {
				return err
			}
			defer c.Close()
			resp.Databases = c.Databases
			return s.lookInto(ctx, req, c)
		},
		unfounded: nothing,
		there: func(ctx context.Context, next pb.DataServiceClient) (err error) {
			resp, err = next.CompareDatabases(ctx, req)
			return err
		},
	})
	return resp, err
}

// lookInto adds the migrations and jobs to a comparison, and the details if they are wanted.
func (s *Service) lookInto(ctx context.Context, req *pb.CompareDatabasesRequest, c *replica.Comparison) error {
	var catalog *pb.DatabaseComparison
	var described []*pb.DatabaseComparison
	inspector, others := inspect.New(c.Dir()), &summaries{}
	for _, d := range c.Databases {
		kind, asked := inspect.KindOf(d), d.GetName() == cmp.Or(req.GetApp(), req.GetDatabase())
		if kind == inspect.Catalog && !asked {
			catalog = d
			continue
		}
		previewed := req.GetDetails() && (d.GetChanged() || req.GetAt() == nil)
		if previewed && !asked && kind == inspect.Tables {
			if err := others.add(ctx, d, func(ctx context.Context) error { return s.summarizeOther(ctx, c, d) }); err != nil {
				return err
			}
		}
		describe := previewed && (asked || !d.GetChanged() || c.Prepared(d)) && inspector.Takes(d)
		if !asked && !describe {
			continue
		}
		var unreadable error
		err := c.Read(ctx, d, func(now, then pages.Reader) {
			if asked {
				s.tolerate(ctx, d, summarize(ctx, now, c.Dir(), d.GetNow()))
				unreadable = summarizeEarlier(ctx, then, c.Dir(), d)
			}
			if describe {
				described = append(described, d)
				s.tolerate(ctx, d, inspector.Describe(ctx, d, now, then))
			}
		})
		if req.GetApp() != "" && !req.GetDetails() { // the undo of a restore may return to a damaged database
			s.tolerate(ctx, d, unreadable)
			unreadable = nil
		}
		if err := cmp.Or(err, unreadable); err != nil {
			return err
		}
	}
	if catalog == nil || len(described) == 0 {
		return nil
	}
	return c.Read(ctx, catalog, func(now, then pages.Reader) {
		s.tolerate(ctx, catalog, errors.Join(inspector.Label(ctx, described, now), inspector.Label(ctx, described, then)))
	})
}

// tolerate only logs an error, because people replace or delete damaged databases.
func (s *Service) tolerate(ctx context.Context, d *pb.DatabaseComparison, err error) {
	if err != nil {
		s.cfg.Log.DebugContext(ctx, "can't look into a database", "database", d.GetName(), "err", err)
	}
}
