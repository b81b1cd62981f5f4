package alert

import (
	"context"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestChangeOfReceiversIsAcknowledgedOnlyIfItTakesEffect(t *testing.T) {
	s, stored := newService(""), 0
	s.alerts = &pb.Alerts{Version: 1, All: []*pb.Alert{{Name: "chat"}}}
	s.cfg.Voters = func() []pb.AlertServiceClient { return nil }
	s.cfg.Apply = func(context.Context, *pb.Command) error {
		stored++
		return nil
	}
	add := &pb.AddAlertRequest{Url: "https://chat.invalid"}
	s.cfg.Control = troubled{}
	_, removed := s.RemoveAlert(t.Context(), &pb.RemoveAlertRequest{Name: "typo"})
	_, tested := s.TestAlerts(t.Context(), &pb.TestAlertsRequest{Name: "typo"})
	if removed == nil || tested == nil || stored != 0 {
		t.Errorf("%d changes are stored: %v, %v", stored, removed, tested)
	}
	_, added := s.AddAlert(t.Context(), add)
	_, removed = s.RemoveAlert(t.Context(), &pb.RemoveAlertRequest{Name: "chat"})
	if added != nil || removed != nil || stored != 2 {
		t.Errorf("%d changes are stored: %v, %v", stored, added, removed)
	}
}
