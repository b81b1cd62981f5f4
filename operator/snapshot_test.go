package operator

import (
	"sync"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func TestSnapshotOfAnotherClusterNeedsForce(t *testing.T) {
	t.Parallel()
	n := startNode(t, "a", 1)
	for _, c := range []struct {
		version      uint32
		force        bool
		want, stored string
	}{{2, true, "format version 2", ""}, {1, false, "belongs to cluster other", ""}, {1, true, "<nil>", "saved"}} {
		settings := map[string]string{raftfsm.SettingClusterName: "saved"}
		_, err := n.RestoreSnapshot(t.Context(), &pb.RestoreSnapshotRequest{Force: c.force, Snapshot: &pb.Snapshot{
			Version: c.version, Metadata: &pb.Metadata{ClusterId: "other", Settings: settings},
		}})
		wantError(t, err, c.want)
		if got := n.fsm.Setting(raftfsm.SettingClusterName); got != c.stored {
			t.Errorf("%+v: the setting is %q", c, got)
		}
	}
}

// Such a node believes for a moment that it still leads, so the calls are made at once.
func TestLeaderThatIsCutOffDoesNotAnswerFromItsMetadata(t *testing.T) {
	t.Parallel()
	ctx, nodes := t.Context(), threeVoters(t)
	bootstrap := &pb.RestoreSnapshotRequest{Snapshot: nodes[0].snapshot(), Bootstrap: &pb.Bootstrap{NodeId: "gone"}}
	calls := map[string]func(n, _ *testNode) error{
		"SaveSnapshot":    func(n, _ *testNode) error { return errorOf(n.SaveSnapshot(ctx, nil)) },
		"ExportApps":      func(n, _ *testNode) error { return errorOf(n.ExportApps(ctx, nil)) },
		"TrackBootstrap":  func(n, _ *testNode) error { return errorOf(n.TrackBootstrap(ctx, nil)) },
		"RestoreSnapshot": func(n, _ *testNode) error { return errorOf(n.RestoreSnapshot(ctx, bootstrap)) },
	}
	for _, call := range calls {
		must(t, onLeader(t, nodes, call))
	}
	var calling sync.WaitGroup
	for _, n := range nodes {
		n.stream.Cut()
		for name, call := range calls {
			calling.Go(func() {
				if call(n, nil) == nil {
					t.Errorf("node %s answers %s", n.cfg.NodeName, name)
				}
			})
		}
	}
	calling.Wait()
}
