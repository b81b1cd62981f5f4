package raftgroup

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

func TestLeaderIsNotConfirmedByAVoterInALaterTerm(t *testing.T) {
	t.Parallel()
	b := newNode(t, "b")
	a, s := lead(t, b)
	must(t, b.Close())

	// This Raft only answers questions, so the leader's Raft doesn't learn of its term.
	store := raft.NewInmemStore()
	must(t, store.SetUint64([]byte("CurrentTerm"), s.Raft.CurrentTerm()+1))
	_, transport := raft.NewInmemTransport("")
	later, err := raft.NewRaft(b.raftConfig(), &indexState{}, store, store, raft.NewInmemSnapshotStore(), transport)
	must(t, err)
	must(t, later.Shutdown().Error())
	gate := raftlink.NewGate(b.cfg.OpenStream(), s.Founding, b.cfg.Log)
	defer gate.Close()
	gate.Answer(later)

	if a.Confirm(t.Context(), s) == nil {
		t.Error("the deposed leader is confirmed")
	}
	if index, err := a.committed(t.Context(), s); err == nil {
		t.Errorf("the deposed leader says that entry %d is the last one", index)
	}
}

func TestConfirmationEndsWithTheLeadership(t *testing.T) {
	t.Parallel()
	a, s := lead(t)
	if a.askVoters(s, s.Raft.CurrentTerm()-1) == nil {
		t.Error("a round that began in an earlier term succeeds")
	}
	a.kind.Lease = time.Hour // a new leader would wait for so long
	if a.LeaseLeft(s) <= 0 {
		t.Error("a confirmed leader has no lease")
	}
	must(t, a.Close())
	if a.Confirm(t.Context(), s) == nil {
		t.Errorf("a former leader is confirmed, with a lease of %s", a.LeaseLeft(s))
	}
}

func TestFounderTakesNoWritesWithoutItsOtherVoters(t *testing.T) {
	t.Parallel()
	a := newNode(t, "a")
	a.join(t, founding(1, a.at))
	must(t, a.Gathered(a.Current()))
	a.Follow(founding(1, a.at, &placeOf{NodeId: "b"}, &placeOf{NodeId: "c"}))
	if a.Gathered(a.Current()) == nil {
		t.Error("one of three voters takes writes")
	}
}

func TestReaderWithoutALeaseDoesNotRelyOnARunningRound(t *testing.T) {
	t.Parallel()
	a, s := elect(t)
	s.confirmer.running = true // and never ends
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := a.Confirm(ctx, s); !errors.Is(err, context.Canceled) {
		t.Errorf("the reader doesn't wait for the next round: %v", err)
	}
}
