package replica

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// A start applies the log since the last snapshot, so many small changes need one, too.
func TestManyChangesAskForASnapshot(t *testing.T) {
	f := emptyFSM(t, t.TempDir())
	defer shut(f)
	f.backlog.entries = snapshotChanges - 4
	for n, c := range []command{
		{Op: opSet, Key: "a", TTL: 1}, {Op: opSet, Key: "b"}, {Op: opSweep, Now: 2, Limit: sweepLimit},
	} {
		if len(f.Due()) > 0 {
			t.Fatalf("a snapshot is due after %d commands", n)
		}
		f.Apply(&raft.Log{Index: uint64(n + 1), Type: raft.LogCommand, Data: c.encode()})
	}
	if len(f.Due()) == 0 {
		t.Fatal("no snapshot is due")
	}
	if snapshotOf(t, f); len(f.Due()) > 0 {
		t.Error("a second snapshot is due")
	}
}

func TestLogStaysWhileAReplicaCatchesUp(t *testing.T) {
	f := emptyFSM(t, t.TempDir())
	defer shut(f)
	f.backlog.entries = snapshotChanges
	for _, ago := range []time.Duration{0, catchUpTime} {
		f.sent.last.Store(new(time.Now().Add(-ago)))
		if f.ApplyBatch(nil); (len(f.Due()) > 0) != (ago > 0) {
			t.Errorf("%s after a transfer, %d snapshots are due", ago, len(f.Due()))
		}
	}
}

func TestOnlyASentSnapshotIsATransfer(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	n0 := c.leader()
	if n0.Current().State.sent.recent() {
		t.Error("the node has only read its own snapshot")
	}
	c.follow(c.group(1, "n0", n0, c.start("n1", t.TempDir())))
	c.settled(c.all()...)
	if !n0.Current().State.sent.recent() {
		t.Error("the snapshot for the new voter was not noticed")
	}
}
