package raftcopy

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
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

// A former voter deletes its data when the voters are ready.
func TestFaultyCopyIsNotReady(t *testing.T) {
	for want, fault := range map[string]func(*Seat){
		"disk hangs": func(s *Seat) { s.isCut.Store(true) },
		"a new copy": func(s *Seat) { s.guard.Damage.Found(wholeCopy, errors.New("it is damaged")) },
		"no vote":    func(s *Seat) { s.guard.cfg.NodeID = "standby" },
		"no leader":  func(s *Seat) { _ = s.Raft.Shutdown().Error() }, // which can't fail
	} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := leading(t)
			fault(s)
			if err := s.Ready(t.Context()); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		})
	}
}

func TestNodeAbstainsAndKeepsItsOldCopyUntilItHasTheLeadersLog(t *testing.T) {
	a, b := pair(t, stateless{})
	g := guardIn(t, t.TempDir())
	g.cfg.AskTimeout = time.Minute
	must(t, g.Quarantine(b.Founding, errors.New("it is damaged")))
	s := g.newSeat(b.Parts) // nothing else looks after this seat
	s.Raft = b.Raft
	once, cancel := context.WithCancel(t.Context())
	cancel()
	check := func(when string, abstains bool) {
		t.Helper()
		s.catchUp(once)
		if _, err := os.Stat(g.cfg.QuarantineDir); g.Abstains() != abstains || (err == nil) != abstains {
			t.Fatalf("%s, the mark is %+v, and the old copy gives %v", when, g.Mark(), err)
		}
	}
	check("without a leader", true)

	beat := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("a"), Addr: []byte(a.Addr("a"))},
		Term:      a.Raft.CurrentTerm(),
	}
	must(t, a.transport.AppendEntries("b", b.transport.LocalAddr(), beat, &raft.AppendEntriesResponse{}))
	check("without entries", true)

	promote(t, a, b)
	a.Gate.Answer(b.Raft) // with the same term and log, but as a follower
	check("with the log of a former leader", true)

	a.Gate.Answer(a.Raft)
	check("with the leader's log", false)
}
