package raftcopy

import (
	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

// Promiser is a state that has given promises to other nodes, for which Raft must wait. Its methods
// report false if stop was closed first.
type Promiser interface {
	// BeforeStore waits until the log may store entries.
	BeforeStore(stop <-chan struct{}, entries []*raft.Log) bool
	// BeforeCommit waits until the leader may learn that a follower has the entries up to an index.
	BeforeCommit(stop <-chan struct{}, index uint64) bool
}

// keepingPromises returns the log and the transport for Raft.
func (s *Seat) keepingPromises(log raft.LogStore, transport *raftlink.Transport) (raft.LogStore, raft.Transport) {
	p, ok := s.State.(Promiser)
	if !ok {
		return log, transport
	}
	return withoutGaps{promisingLog{log, p, s.done}}, promisingTransport{transport, p, s.done}
}

type promisingLog struct {
	raft.LogStore

	state Promiser
	stop  <-chan struct{}
}

func (l promisingLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l promisingLog) StoreLogs(entries []*raft.Log) error {
	if len(entries) > 0 && !l.state.BeforeStore(l.stop, entries) {
		return raft.ErrRaftShutdown
	}
	return l.LogStore.StoreLogs(entries)
}

type promisingTransport struct {
	*raftlink.Transport

	state Promiser
	stop  <-chan struct{}
}

// AppendEntries holds the follower's answer back. Heartbeats pass, so the leader stays.
func (t promisingTransport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	err := t.Transport.AppendEntries(id, target, req, resp)
	if n := len(req.Entries); err == nil && resp.Success && n > 0 && !t.state.BeforeCommit(t.stop, req.Entries[n-1].Index) {
		return raft.ErrRaftShutdown
	}
	return err
}

// AppendEntriesPipeline refuses, because the answers of a pipeline wouldn't wait.
func (promisingTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// LastTerm returns the term of the log's last entry. It reports whether this node has a log, or has
// lost one.
func (s *Seat) LastTerm() (term uint64, member bool) {
	index, term := s.lastEntry()
	return term, index > 0 || s.guard.Abstains()
}
