package apps

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// EraseHistory implements the RPC of that name. Each voter finds the erasure in the metadata.
func (a *appService) EraseHistory(ctx context.Context, req *pb.EraseHistoryRequest) (*pb.EraseHistoryResponse, error) {
	l, err := a.services.cfg.Leading()
	if err != nil {
		return nil, err
	}
	if err := fact.ValidateAppName(req.GetApp()); err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	slices.Sort(req.GetDatabases())
	resp := &pb.EraseHistoryResponse{}
	return resp, l.rollouts.exclusively(ctx, func() error {
		if err := a.services.apps.checkNotRestoring(req.GetApp()); err != nil {
			return err
		}
		now := a.services.cfg.HistoryTime()
		erasure := &pb.Erasures_Erasure{
			Of: req, Until: timestamppb.New(now), Previews: previewsUntil(a.services.FSM, req.GetApp(), now),
		}
		resp.Previews = slices.Sorted(maps.Keys(erasure.GetPreviews()))
		apps := []string{req.GetApp()}
		for _, p := range (&previewService{services: a.services}).previewsOf(req.GetApp()) {
			apps = append(apps, p.GetApp())
		}
		if err := a.services.secrets.erase(l.Ctx, apps...); err != nil {
			return err
		}
		all := slices.DeleteFunc(a.services.FSM.Erasures().GetAll(), func(e *pb.Erasures_Erasure) bool {
			return proto.Equal(e.GetOf(), req) || now.Sub(e.GetUntil().AsTime()) > 2*history.Kept
		})
		cmd, err := raftfsm.PutErasures(&pb.Erasures{All: append(all, erasure)})
		if err != nil {
			return err
		}
		return a.services.Cluster.Apply(l.Ctx, cmd)
	})
}

// previewsUntil returns until when each preview of an app has had its name. A real app may have
// got the name since.
func previewsUntil(fsm *raftfsm.FSM, of string, now time.Time) map[string]*timestamppb.Timestamp {
	all := map[string]*timestamppb.Timestamp{}
	for _, p := range slices.Concat(fsm.Previews(), fsm.RemovedPreviews()) {
		if p.GetOf() == of && all[p.GetApp()] == nil {
			all[p.GetApp()] = cmp.Or(p.GetRemovedAt(), timestamppb.New(now))
		}
	}
	return all
}
