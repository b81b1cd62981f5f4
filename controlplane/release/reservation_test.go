package release

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A deploy of the same files with another version once repeated tasks, and restarted commands.
func TestOnlyTheUserChangesAReservation(t *testing.T) {
	spec := func(module string, limit uint64) *pb.InstanceSpec {
		return fact.WithDefaults(&pb.InstanceSpec{ModuleHash: module, MemoryLimitBytes: limit})
	}
	reserved, measured := spec("a", fact.DefaultMemory), spec("a", 0)
	cron := fact.WithDefaults(&pb.InstanceSpec{Schedule: "0 * * * *", MemoryLimitBytes: fact.TranslatedMemory})
	for name, tc := range map[string]struct {
		stored, runs, sent *pb.InstanceSpec
		stated             *bool
		unreserved         bool
	}{
		"the same files after an upgrade":   {stored: reserved, sent: measured, stated: new(false)},
		"a change after an upgrade":         {stored: reserved, sent: spec("b", 0), stated: new(false), unreserved: true},
		"a change that already runs":        {stored: spec("b", 0), runs: reserved, sent: measured, stated: new(false)},
		"the same files, sent with a limit": {stored: measured, sent: reserved, unreserved: true},
		"a new command, sent with a limit":  {sent: reserved},
		"a request without a limit":         {sent: measured, unreserved: true},
		"the default's size is stated":      {stored: measured, sent: reserved, stated: new(true)},
		"a cron trigger":                    {sent: cron, stated: new(false), unreserved: true},
	} {
		h := History{{State: pb.UpdateState_UPDATE_STATE_SUCCEEDED, Components: []*pb.Component{{Name: "task", Spec: tc.stored}}}}
		records := func(string) []*pb.Instance {
			if tc.runs == nil {
				return nil
			}
			return []*pb.Instance{{InstanceId: "i", Spec: tc.runs, Status: pb.InstanceStatus_INSTANCE_STATUS_RUNNING}}
		}
		got := h.Unreserved(&pb.Component{Name: "task", MemoryStated: tc.stated}, tc.sent, records)
		if got != tc.unreserved {
			t.Errorf("%s: unreserved is %t", name, got)
		}
	}
}
