package raftgroup

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// indexState holds only the index of its last command.
type indexState struct {
	raft.MockFSM

	index atomic.Uint64
}

func (s *indexState) Apply(entry *raft.Log) any { return s.index.Swap(entry.Index) }
func (s *indexState) applied() uint64           { return s.index.Load() }
func (*indexState) Broke() <-chan struct{}      { return nil }
func (*indexState) Due() <-chan uint64          { return nil }
func (*indexState) Close() error                { return nil }

// testNode is a group with a port of its own.
type testNode struct {
	*Group[*indexState]

	at *placeOf
}

// newNode returns a node whose loops don't run. Raft's timeouts take minutes, so a leader that has
// lost its followers doesn't notice that.
func newNode(t *testing.T, id string) testNode {
	t.Helper()
	port, err := rpc.Listen("127.0.0.1:0", nil, slog.New(slog.DiscardHandler))
	must(t, err)
	addr := port.Addr().String()
	g, err := New(Config{
		NodeID: id, Dir: filepath.Join(disktest.WithoutSyncs(t), "keys"), TimingMultiplier: 300,
		OpenStream: func() StreamLayer { return port.ReplicaStream(addr) },
	}, Kind[*indexState]{
		Name: "the keys", Group: Keys,
		Open: func(o Opening) (*indexState, raft.SnapshotStore, error) {
			snapshots, err := o.Snapshots(1)
			return &indexState{}, snapshots, err
		},
		Answer: func(context.Context, *Seat[*indexState], []byte) []byte { return nil },
	})
	must(t, err)
	g.timing.ask, g.timing.look = 200*time.Millisecond, 50*time.Millisecond
	t.Cleanup(func() { must(t, errors.Join(g.Close(), port.Close())) })
	background(t, port.Run)
	return testNode{g, &placeOf{NodeId: id, RpcAddr: addr}}
}

// founding returns a group that node a has founded.
func founding(generation uint64, voters ...*placeOf) *pb.ReplicaGroup {
	return &pb.ReplicaGroup{Generation: generation, FounderId: "a", Voters: voters}
}

// join takes the step that Run takes after Follow.
func (n testNode) join(t *testing.T, wanted *pb.ReplicaGroup) {
	t.Helper()
	n.Follow(wanted)
	must(t, n.follow(t.Context()))
}

// lead starts node a, and returns when it leads the followers.
func lead(t *testing.T, followers ...testNode) (testNode, *Seat[*indexState]) {
	t.Helper()
	a := newNode(t, "a")
	voters := []*placeOf{a.at}
	for _, n := range followers {
		voters = append(voters, n.at)
	}
	for _, n := range append(followers, a) {
		n.join(t, founding(1, voters...))
	}
	background(t, a.Run)
	s := a.Current()
	eventually(t, func() error {
		if len(raftlink.Voters(s.Raft)) < len(voters) {
			return errors.New("voters are missing")
		}
		return a.Confirm(t.Context(), s)
	})
	return a, s
}

// elect returns the only voter of a group, just after its election. Its loops don't run.
func elect(t *testing.T) (testNode, *Seat[*indexState]) {
	t.Helper()
	a := newNode(t, "a")
	a.join(t, founding(1, a.at))
	s := a.Current()
	s.copy.KeepPace()
	<-s.Raft.LeaderCh()
	must(t, s.Raft.Apply(nil, 0).Error())
	return a, s
}

func background(t *testing.T, run func(context.Context) error) {
	t.Helper()
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(t.Context()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(running.Wait)
}

func eventually(t *testing.T, attempt func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must(t, until(ctx, attempt))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
