package instances

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func TestOnlyOneUpdateReplacesAnInstance(t *testing.T) {
	spec := rig.Web("newer", "", rig.Running, "old").GetSpec()
	for name, test := range map[string]struct {
		named []*pb.Instance
		ok    bool
	}{
		"no other update": {[]*pb.Instance{rig.Web("old", "n1", rig.Running)}, true},
		"another one has begun": {
			[]*pb.Instance{rig.Web("old", "n1", rig.Running), rig.Web("new", "n2", rig.Running, "old")}, false,
		},
		"another one has just ended": {
			[]*pb.Instance{rig.Web("old", "n1", rig.Stopped), rig.Web("new", "n2", rig.Running, "old")}, false,
		},
		"several have ended": {
			[]*pb.Instance{rig.Web("old", "n1", rig.Stopped), rig.Web("new", "n2", rig.Stopped, "old")}, false,
		},
		"the module of another one fails": {
			[]*pb.Instance{rig.Web("old", "n1", rig.Running), rig.Web("new", "n2", rig.Crashed, "old")}, true,
		},
	} {
		if err := checkUpdate(test.named, spec); (err == nil) != test.ok {
			t.Errorf("%s: %v", name, err)
		}
	}
	next := rig.Web("newer", "", rig.Running, "new", "old").GetSpec()
	if err := checkUpdate([]*pb.Instance{rig.Web("old", "n1", rig.Running), rig.Web("new", "n2", rig.Running, "old")},
		next); err != nil {
		t.Errorf("an update that continues another one: %v", err)
	}
}

// The leader once panicked when an agent refused to record that an instance was stopped.
func TestRefusalOfANodeIsAnError(t *testing.T) {
	refused := startOutcome{failures: map[string]*pb.StartFailure{"i": {ErrorCode: string(rpc.ResourceExhausted)}}}
	for code, out := range map[rpc.Code]startOutcome{
		rpc.ResourceExhausted: refused,
		rpc.NoLeader:          {err: rpc.Errorf(rpc.NoLeader, "none")},
		rpc.Internal:          {},
	} {
		if err := out.failure("i"); err.Code != code {
			t.Errorf("%s: %v", code, err)
		}
	}
}

func TestInstanceIsStoppedOnlyIfItsReplacementStillRuns(t *testing.T) {
	for _, next := range []*pb.Instance{
		rig.Web("runs", "n2", rig.Running, "old"), rig.Web("dropped", "n2", rig.Running, "old"),
		rig.Web("silent", "dead", rig.Running, "old"),
	} {
		r, old := servesShop(t), rig.Web("old", "n1", rig.Running)
		r.s.Ledger.Heard(old, next)
		r.Others.Dropped.Store("dropped", true)
		err := r.Replacer.finishUpdate([]ledger.Replacement{{Old: old, Next: next}}, []*pb.Instance{old}, 0)
		if stopped := rig.HasKey(&r.Others.Called, "StopInstance"); stopped != (next.GetInstanceId() == "runs") {
			t.Errorf("%s: stopped is %t: %v", next.GetInstanceId(), stopped, err)
		}
	}
}
