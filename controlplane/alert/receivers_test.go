package alert

import (
	"context"
	"testing"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// cluster is a control plane whose nodes may lack all features.
type cluster struct {
	troubled

	older []*pb.Node
}

func (c cluster) Supports(f feature.Feature) error { return f.Require(c.older...) }

func TestChangeOfReceiversIsAcknowledgedOnlyIfItTakesEffect(t *testing.T) {
	s, stored := newService(""), 0
	s.alerts = &pb.Alerts{Version: 1, All: []*pb.Alert{{Name: "chat"}}}
	s.cfg.Voters = func() []pb.AlertServiceClient { return nil }
	s.cfg.Apply = func(context.Context, *pb.Command) error {
		stored++
		return nil
	}
	add := &pb.AddAlertRequest{Url: "https://chat.invalid"}
	s.cfg.Control = cluster{older: []*pb.Node{{Name: "n2"}}}
	_, added := s.AddAlert(t.Context(), add)
	_, removed := s.RemoveAlert(t.Context(), &pb.RemoveAlertRequest{Name: "typo"})
	_, tested := s.TestAlerts(t.Context(), &pb.TestAlertsRequest{Name: "typo"})
	if added == nil || removed == nil || tested == nil || stored != 0 {
		t.Errorf("%d changes are stored: %v, %v, %v", stored, added, removed, tested)
	}
	s.cfg.Control = cluster{}
	_, added = s.AddAlert(t.Context(), add)
	_, removed = s.RemoveAlert(t.Context(), &pb.RemoveAlertRequest{Name: "chat"})
	if added != nil || removed != nil || stored != 2 {
		t.Errorf("%d changes are stored: %v, %v", stored, added, removed)
	}
}
