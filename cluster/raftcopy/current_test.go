package raftcopy

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// heldState applies no entry until its channel is closed.
type heldState struct {
	stateless

	released chan struct{}
}

func (s heldState) Apply(*raft.Log) any { return <-s.released }

// A healthy leader once failed /readyz if it was asked between committing and applying an entry.
func TestReadinessWaitsAMomentForCommittedEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := heldState{released: make(chan struct{})}
		s, _ := leadingWith(t, state)
		for s.Raft.AppliedIndex() == s.Raft.CommitIndex() { // until Raft's queue is full
			s.Raft.Apply(nil, 0)
			synctest.Wait()
		}
		if s.Ready(t.Context()) == nil {
			t.Error("a copy that applies nothing is ready")
		}
		time.AfterFunc(inFlight/2, func() { close(state.released) })
		if err := s.Ready(t.Context()); err != nil {
			t.Error(err)
		}
		<-state.released
	})
}
