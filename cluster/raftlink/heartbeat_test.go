package raftlink

import (
	"runtime"
	"sync"
	"testing"

	"github.com/hashicorp/raft"
)

// beat sends a heartbeat, and reports whether the follower has accepted it.
func (s *scripted) beat(term uint64) bool {
	var resp raft.AppendEntriesResponse
	err := s.leader.AppendEntries("follower", s.addr, &raft.AppendEntriesRequest{RPCHeader: fromLeader, Term: term}, &resp)
	return err == nil && resp.Success && string(resp.ID) == "follower"
}

// In the simulation, a heartbeat raised the term of a leader that was about to append an entry. The
// entry got the term of the next leader, so nothing ever replaced it, and the keys differed.
func TestHeartbeatsOvertakeAWriteButDoNotRaiseTheTerm(t *testing.T) {
	t.Parallel()
	log := newHeldLog()
	s := newScripted(t, log)
	<-log.token
	var calls sync.WaitGroup
	calls.Go(func() { s.send(1, 0, 1, 0) })
	for !log.writing.Load() {
		runtime.Gosched()
	}
	if !s.beat(1) {
		t.Error("a heartbeat is refused during a write")
	}
	if !s.beat(2) || s.CurrentTerm() != 1 {
		t.Errorf("a newer heartbeat is refused during a write, or has raised the term to %d", s.CurrentTerm())
	}
	log.token <- struct{}{}
	calls.Wait()
	for s.CurrentTerm() != 2 {
		if !s.beat(2) {
			t.Fatal("after the write, the node doesn't follow the newer term")
		}
	}
	if s.beat(1) {
		t.Error("the node still follows the older term")
	}
}
