package operator

import (
	"errors"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func TestNoSnapshotIsSavedOrRestoredDuringABootstrap(t *testing.T) {
	t.Parallel()
	ctx, n := t.Context(), startNode(t, "a", 1)
	saved := n.snapshot()
	saved.Metadata.Settings = map[string]string{raftfsm.SettingClusterName: "saved"}
	n.BootstrapFailed(errors.New("the disk is full"))
	for _, busy := range []bool{true, false} {
		n.cfg.Bootstrapping = func() bool { return busy }
		for call, err := range map[string]error{
			"SaveSnapshot":    errorOf(n.SaveSnapshot(ctx, nil)),
			"RestoreSnapshot": errorOf(n.RestoreSnapshot(ctx, &pb.RestoreSnapshotRequest{Snapshot: saved})),
			"Ready":           n.Ready(ctx, nil),
		} {
			if (err != nil) != busy {
				t.Errorf("busy: %t; %s returns %v", busy, call, err)
			}
		}
		resp, err := n.TrackBootstrap(ctx, nil)
		must(t, err)
		if got := n.fsm.Setting(raftfsm.SettingClusterName); (got == "") != busy || (resp.GetBusy() != "") != busy {
			t.Errorf("busy: %t; the setting is %q, and the node reports %v", busy, got, resp)
		}
	}
}
