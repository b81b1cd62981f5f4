package fact

import (
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestEachSpecHasOneKind(t *testing.T) {
	routes := []*pb.HTTPRoute{{Path: "/"}}
	for want, spec := range map[Kind]*pb.InstanceSpec{
		Command: {}, Handler: {Http: routes}, Scheduled: {Schedule: "@hourly"}, Static: {Http: routes, Static: true},
	} {
		if got := KindOf(spec); got != want {
			t.Errorf("%v is of kind %d, want %d", spec, got, want)
		}
		if traits := want.Traits(); traits == (Traits{}) {
			t.Errorf("kind %d has the traits %+v", want, traits)
		}
	}
}
