package instances

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// A new copy that had stayed behind was never moved, and its release failed after a minute.
func TestStrayIsMovedDuringAReleaseOnlyIfThatHasStartedIt(t *testing.T) {
	r, spec := servesShop(t), rig.SpecOf("wiki", rig.WithVolume)
	next := rig.ReleaseOf(spec)
	next.State, next.Changes = pb.UpdateState_UPDATE_STATE_RUNNING, []*pb.Change{{Component: "web", Count: 2}}
	stray := &pb.Instance{Spec: spec}
	if r.Mover.isLeftToRelease(stray) {
		t.Error("a copy waits although there is no release")
	}
	r.Put(raftfsm.PutRelease(next))
	if !r.Mover.isLeftToRelease(stray) {
		t.Error("an old copy is moved")
	}
	spec.UpdateId = next.GetReleaseId()
	if r.Mover.isLeftToRelease(stray) {
		t.Error("a new copy stays behind")
	}
}
