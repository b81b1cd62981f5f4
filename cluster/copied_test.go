package cluster

import (
	"errors"
	"testing"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func TestCopyOfARunningNodeIsRejected(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 2)
	running := nodes[1]
	again := again(t, running.cfg)
	again.DataDir, again.Join = t.TempDir(), []string{gossipAddr(nodes[0].cfg)}
	second, err := New(again, raftfsm.New(), func() StreamLayer {
		t.Error("it opened its log")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	var copied *CopiedError
	if err := second.Start(t.Context()); !errors.As(err, &copied) || copied.Addr != gossipAddr(running.cfg) {
		t.Errorf("got %v", err)
	}
	nameByID := map[string]string{running.cfg.NodeID: running.cfg.NodeName, nodes[0].cfg.NodeID: "", uuid.NewString(): ""}
	for id, name := range nameByID {
		if got := nodes[0].NameAt(t.Context(), id, gossipAddr(running.cfg)); got != name {
			t.Errorf("node %s at the address of %s has the name %q, want %q", id, running.cfg.NodeID, got, name)
		}
	}
}
