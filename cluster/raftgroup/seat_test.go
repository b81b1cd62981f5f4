package raftgroup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
)

func TestLogWithAGapFoundsNoGroupAndIsKept(t *testing.T) {
	t.Parallel()
	a, s := elect(t)
	must(t, s.store.DeleteRange(2, 2))
	a.Follow(founding(2, a.at, &placeOf{NodeId: "b"}))
	if err := a.follow(t.Context()); !damage.Is(err) || !a.guard.Unusable() || a.Ready(t.Context()) == nil {
		t.Errorf("the founding returns %v, and the copy is %v", err, a.Copy())
	}
	_, err := os.Stat(filepath.Join(a.cfg.Dir, s.Dir, "raft.db"))
	must(t, err)
}
