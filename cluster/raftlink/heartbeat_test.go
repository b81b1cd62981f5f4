package raftlink

import (
	"runtime"
	"sync"
	"testing"
	"time"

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
func TestOnlyHeartbeatsOfTheSameTermOvertakeAWrite(t *testing.T) {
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
	newer := make(chan bool, 1)
	calls.Go(func() { newer <- s.beat(2) })
	select {
	case <-newer:
		t.Errorf("the term has become %d during a write", s.CurrentTerm())
	case <-time.After(200 * time.Millisecond):
		defer func() {
			if !<-newer || s.beat(1) {
				t.Error("after the write, the node doesn't follow the newer term")
			}
		}()
	}
	log.token <- struct{}{}
	calls.Wait()
}
