package data

import (
	"context"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// mostCreated limits the databases that are named for one app.
const mostCreated = 100

// GetReach implements the RPC. The leader of a group answers, because a restore reads its history.
func (s *Service) GetReach(ctx context.Context, req *pb.GetReachRequest) (*pb.GetReachResponse, error) {
	r := reach{&pb.GetReachResponse{Apps: map[string]*pb.AppReach{}}}
	of, fill := s.databases, s.reachOfDatabases
	if req.GetKeys() {
		of, fill = s.keys, s.reachOfKeys
	}
	err := s.serve(ctx, of, work{
		here:      func() error { return fill(ctx, r) },
		unfounded: nothing,
		there: func(ctx context.Context, next pb.DataServiceClient) (err error) {
			r.GetReachResponse, err = next.GetReach(ctx, req)
			return err
		},
	})
	return r.GetReachResponse, err
}

func (s *Service) reachOfDatabases(ctx context.Context, r reach) error {
	log, owners, err := s.cfg.History.OfDatabases(ctx)
	if err != nil {
		return err
	}
	r.begin(log, owners)
	for k, owner := range owners {
		r.of(fact.AppOf(k.Name))
		if owner == "" || fact.NamedAfter(owner, k.Name) {
			continue
		}
		if app := r.of(owner); len(app.GetCreated()) < mostCreated {
			app.Created = append(app.Created, k.Name)
		}
	}
	return nil
}

func (s *Service) reachOfKeys(ctx context.Context, r reach) error {
	view, err := s.cfg.History.View(ctx)
	if err != nil {
		return rpc.Errorf(rpc.NoLeader, "read the keys: %w", err)
	}
	r.begin(view.Reach(), nil)
	view.Close()
	contents, err := s.cfg.History.OfContents()
	if err != nil {
		return err
	}
	for app, since := range contents {
		r.shorten(app, since)
	}
	return s.cfg.Keys.Buckets(ctx, func(providerID, bucket string, _ int64) {
		if fact.ValidName(strings.TrimPrefix(providerID, capability.BlobNames)) { // the others are the cluster's own
			r.of(fact.AppOf(bucket))
		}
	})
}

// reach is a response that is being filled.
type reach struct{ *pb.GetReachResponse }

func (r reach) begin(log history.Reach, owners map[history.Key]string) {
	since, whole := log.Start()
	r.Whole = whole
	if since.UnixNano() > 0 {
		r.Since = timestamppb.New(since)
	}
	for app, since := range log.Shortened(owners) {
		r.shorten(app, since)
	}
}

// of returns the entry of an app, which it adds if necessary.
func (r reach) of(app string) *pb.AppReach {
	if r.Apps[app] == nil {
		r.Apps[app] = &pb.AppReach{}
	}
	return r.Apps[app]
}

func (r reach) shorten(app string, since time.Time) {
	if one := r.of(app); since.After(one.GetSince().AsTime()) {
		one.Since = timestamppb.New(since)
	}
}
