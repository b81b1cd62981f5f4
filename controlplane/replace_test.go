package controlplane

import (
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// web returns an instance that serves /web.
func web(id, node string, status pb.InstanceStatus, replaces ...string) *pb.Instance {
	i := instance(id, node, 1, 1, status)
	i.Spec = &pb.InstanceSpec{Name: "web", ModuleHash: "v1", Http: []*pb.HTTPRoute{{Path: "/web"}}, Replaces: replaces}
	return i
}

func TestRequestsGoToReplacementsThatRun(t *testing.T) {
	const starting, restarting = pb.InstanceStatus_INSTANCE_STATUS_STARTING, pb.InstanceStatus_INSTANCE_STATUS_RESTARTING
	for name, test := range map[string]struct {
		next *pb.Instance
		want string
	}{
		"starts":               {web("new", "n2", starting, "old"), "old"},
		"runs":                 {web("new", "n2", running, "old"), "new"},
		"was lost":             {web("new", "", restarting, "old"), "old"},
		"runs on a silent one": {web("new", "dead", running, "old"), "old"},
	} {
		t.Run(name, func(t *testing.T) {
			routes := routesOf([]*pb.Instance{web("old", "n1", running), test.next}, func(id string) cluster.Member {
				if id == "dead" {
					return cluster.Member{State: "dead"}
				}
				return cluster.Member{State: "alive"}
			})
			serves := func(to *pb.RouteTarget) bool { return to.GetInstanceId() == test.want }
			if len(routes) != 1 || !slices.ContainsFunc(routes[0].GetTargets(), serves) {
				t.Errorf("the routes are %v, want %s", routes, test.want)
			}
		})
	}
}

func TestOnlyOneUpdateReplacesAnInstance(t *testing.T) {
	spec := web("newer", "", running, "old").GetSpec()
	for name, test := range map[string]struct {
		named []*pb.Instance
		ok    bool
	}{
		"no other update":                 {[]*pb.Instance{web("old", "n1", running)}, true},
		"another one has begun":           {[]*pb.Instance{web("old", "n1", running), web("new", "n2", running, "old")}, false},
		"another one has just ended":      {[]*pb.Instance{web("old", "n1", stopped), web("new", "n2", running, "old")}, false},
		"several have ended":              {[]*pb.Instance{web("old", "n1", stopped), web("new", "n2", stopped, "old")}, false},
		"the module of another one fails": {[]*pb.Instance{web("old", "n1", running), web("new", "n2", crashed, "old")}, true},
	} {
		if err := checkUpdate(test.named, spec); (err == nil) != test.ok {
			t.Errorf("%s: %v", name, err)
		}
	}
	next := web("newer", "", running, "new", "old").GetSpec()
	if err := checkUpdate([]*pb.Instance{web("old", "n1", running), web("new", "n2", running, "old")}, next); err != nil {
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
		web("runs", "n2", running, "old"), web("dropped", "n2", running, "old"), web("silent", "dead", running, "old"),
	} {
		r, old := servesShop(t), web("old", "n1", running)
		r.s.ledger.Heard(old, next)
		r.others.dropped.Store("dropped", true)
		err := r.replacer.finishUpdate([]ledger.Replacement{{Old: old, Next: next}}, []*pb.Instance{old}, 0)
		if stopped := hasKey(&r.others.called, "StopInstance"); stopped != (next.GetInstanceId() == "runs") {
			t.Errorf("%s: stopped is %t: %v", next.GetInstanceId(), stopped, err)
		}
	}
}
