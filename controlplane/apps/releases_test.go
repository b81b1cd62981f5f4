package apps

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestOnlyARunningAppIsScaled(t *testing.T) {
	paused := release.History{{Number: 2, App: "shop", Cause: release.Pause, State: pb.UpdateState_UPDATE_STATE_SUCCEEDED}}
	for _, c := range []struct {
		history release.History
		removal bool
		want    string
	}{
		{nil, false, `no release of "shop" has succeeded`},
		{paused, false, PausedAdvice(paused[0])},
		{paused, true, "without another kind of release"},
	} {
		req := &pb.StartReleaseRequest{ReleaseId: uuid.NewString(), App: "shop", Removal: c.removal, Scale: &pb.Component{Name: "web"}}
		if _, err := new(appService).requested(t.Context(), c.history, req); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}
