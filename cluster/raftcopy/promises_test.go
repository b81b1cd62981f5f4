package raftcopy

import (
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
)

// promiser is a state whose promises can outlast the seat.
type promiser struct {
	stateless

	noStores, noCommits atomic.Bool
	refused             chan struct{} // gets a value for each refused commit
}

func (p *promiser) BeforeStore(<-chan struct{}, []*raft.Log) bool { return !p.noStores.Load() }

func (p *promiser) BeforeCommit(stop <-chan struct{}, _ uint64) bool {
	if !p.noCommits.Load() {
		return true
	}
	select {
	case p.refused <- struct{}{}:
	case <-stop:
	}
	return false
}

func TestEntryIsNotStoredAgainstAPromise(t *testing.T) {
	state := &promiser{}
	a, _ := pair(t, state)
	last := a.Raft.LastIndex()
	state.noStores.Store(true)
	if err := a.Raft.Apply(nil, 0).Error(); err == nil || a.Store.GetLog(last+1, new(raft.Log)) == nil {
		t.Errorf("the write returns %v, or the log has its entry", err)
	}
}

func TestEntryIsNotCommittedAgainstAPromise(t *testing.T) {
	state := &promiser{refused: make(chan struct{})}
	a, b := pair(t, state)
	promote(t, a, b)
	state.noCommits.Store(true)
	written := make(chan error, 1)
	go func() { written <- a.Wait(t.Context(), a.Raft.Apply(nil, 0)) }()
	for range 2 { // the leader sends the entry again
		select {
		case <-state.refused:
		case err := <-written:
			t.Fatalf("the write returns %v", err)
		}
	}
}
