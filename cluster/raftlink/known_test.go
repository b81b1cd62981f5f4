package raftlink

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// gapless is a log that Raft empties when it installs a snapshot.
type gapless struct{ *raft.InmemStore }

func (gapless) IsMonotonic() bool { return true }

// scripted is a real follower, whose leader is the test.
type scripted struct {
	*raft.Raft

	t      *testing.T
	log    raft.LogStore
	leader *raft.NetworkTransport
	addr   raft.ServerAddress
}

var fromLeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte("leader")}

func newScripted(t *testing.T, log raft.LogStore) *scripted {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &scripted{t: t, log: log}
	s.leader = raft.NewNetworkTransportWithLogger(tcpStream{ln}, 1, time.Minute, hclog.NewNullLogger())
	t.Cleanup(func() { _ = s.leader.Close() })
	s.Raft, s.addr = startRaft(t, "follower", s.log)
	return s
}

// send appends count entries of a term after an entry of term 1.
func (s *scripted) send(term, after uint64, count int, commit uint64) {
	s.t.Helper()
	req := &raft.AppendEntriesRequest{
		RPCHeader: fromLeader, Term: term, PrevLogEntry: after, PrevLogTerm: 1, LeaderCommitIndex: commit,
	}
	for n := range uint64(count) {
		req.Entries = append(req.Entries, &raft.Log{Index: after + n + 1, Term: term})
	}
	var resp raft.AppendEntriesResponse
	if err := s.leader.AppendEntries("follower", s.addr, req, &resp); err != nil || !resp.Success {
		s.t.Fatalf("the entries after %d are answered with %+v, %v", after, resp, err)
	}
}

// install sends a snapshot that ends with an entry of term 1.
func (s *scripted) install(index uint64) {
	s.t.Helper()
	const content = "state"
	var resp raft.InstallSnapshotResponse
	err := s.leader.InstallSnapshot("follower", s.addr, &raft.InstallSnapshotRequest{
		RPCHeader: fromLeader, SnapshotVersion: raft.SnapshotVersionMax, Term: 1, LastLogIndex: index, LastLogTerm: 1,
		Configuration: raft.EncodeConfiguration(raft.Configuration{}), Size: int64(len(content)),
	}, &resp, strings.NewReader(content))
	if err != nil || !resp.Success {
		s.t.Fatalf("the snapshot at %d is answered with %+v, %v", index, resp, err)
	}
}

// The simulation of keys and databases panicked with "log not found".
func TestLateSnapshotTakesNothingAway(t *testing.T) {
	t.Parallel()
	s := newScripted(t, gapless{raft.NewInmemStore()})
	s.install(10)
	s.send(1, 10, 10, 12)
	s.install(15) // in the log
	s.install(5)  // before the log
	if last, err := s.log.LastIndex(); last != 20 || s.AppliedIndex() != 12 {
		t.Fatalf("the log ends at %d (%v), and %d is applied; want 20 and 12", last, err, s.AppliedIndex())
	}
	s.send(1, 20, 1, 21)
	s.install(30)
	if s.AppliedIndex() != 30 {
		t.Errorf("after a newer snapshot, %d is applied", s.AppliedIndex())
	}
}

// A new leader's first request may have no entries yet, but already the commit of its own first
// one. The former leader applied its entry with that index, which nobody else ever did.
func TestEntriesOfAFormerLeaderAreNotCommittedByTheNextOne(t *testing.T) {
	t.Parallel()
	s := newScripted(t, gapless{raft.NewInmemStore()})
	s.send(1, 0, 3, 1)
	s.send(2, 2, 0, 3)
	if s.AppliedIndex() != 2 {
		t.Fatalf("entry %d is applied, but the leader has shown only 2", s.AppliedIndex())
	}
	s.send(2, 2, 1, 3)
	if s.AppliedIndex() != 3 {
		t.Errorf("entry %d is applied, want the new leader's", s.AppliedIndex())
	}
}
