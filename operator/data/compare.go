package data

import (
	"cmp"
	"context"
	"errors"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability/sql/pages"
	"github.com/wasmatrix/wasmatrix/capability/sql/replica"
	"github.com/wasmatrix/wasmatrix/operator/data/inspect"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// mostSummaries is for how many databases a comparison has the migrations and jobs.
const mostSummaries = 100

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
	inspector, summaries := inspect.New(c.Dir()), 0
	read := func(d *pb.DatabaseComparison, look func(now, then pages.Reader) error) error {
		return c.Read(ctx, d, func(now, then pages.Reader) {
			if err := look(now, then); err != nil { // people replace or delete damaged databases
				s.cfg.Log.DebugContext(ctx, "can't look into a database", "database", d.GetName(), "err", err)
			}
		})
	}
	for _, d := range c.Databases {
		kind, asked := inspect.KindOf(d), d.GetName() == cmp.Or(req.GetApp(), req.GetDatabase())
		if kind == inspect.Catalog && !asked {
			catalog = d
			continue
		}
		affected := d.GetChanged() && (asked || c.Prepared(d)) || req.GetAt() == nil && req.GetDetails()
		summarize := asked || affected && kind == inspect.Tables && summaries < mostSummaries
		describe := affected && req.GetDetails() && inspector.Takes(d)
		if !summarize && !describe {
			continue
		}
		if err := read(d, func(now, then pages.Reader) (err error) {
			if summarize {
				summaries, err = summaries+1, summarizeBoth(ctx, d, now, then, c.Dir())
			}
			if describe {
				described, err = append(described, d), errors.Join(err, inspector.Describe(ctx, d, now, then))
			}
			return err
		}); err != nil {
			return err
		}
	}
	if catalog == nil || len(described) == 0 {
		return nil
	}
	return read(catalog, func(now, then pages.Reader) error {
		return errors.Join(inspector.Label(ctx, described, now), inspector.Label(ctx, described, then))
	})
}

func summarizeBoth(ctx context.Context, d *pb.DatabaseComparison, now, then pages.Reader, dir string) (err error) {
	if now != nil {
		err = replica.Summarize(ctx, now, dir, d.GetNow())
	}
	if then != nil {
		err = errors.Join(err, replica.Summarize(ctx, then, dir, d.GetThen()))
	}
	inspect.FindUndoneMigrations(d)
	return err
}
