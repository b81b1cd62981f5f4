package release

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestReservationOfAnEarlierVersionEndsWithTheNextChange(t *testing.T) {
	stored := fact.WithDefaults(&pb.InstanceSpec{ModuleHash: "same", MemoryLimitBytes: fact.DefaultMemory})
	h := History{{State: pb.UpdateState_UPDATE_STATE_SUCCEEDED, Components: []*pb.Component{{Name: "task", Spec: stored}}}}
	for module, want := range map[string]uint64{"same": fact.DefaultMemory, "changed": 0} {
		spec := h.KeepReservation("task", fact.WithDefaults(&pb.InstanceSpec{ModuleHash: module}))
		if got := fact.ReservedMemory(spec); got != want {
			t.Errorf("the %s module reserves %d bytes, want %d", module, got, want)
		}
	}
}
