package raftcopy

import "github.com/hashicorp/raft"

// Promiser is a state that has given promises to other nodes, for which Raft must wait. Its methods
// report false if stop was closed first.
type Promiser interface {
	// BeforeStore waits until the log may store entries.
	BeforeStore(stop <-chan struct{}, entries []*raft.Log) bool
	// BeforeCommit waits until the leader may learn that a follower has the entries up to an index.
	BeforeCommit(stop <-chan struct{}, index uint64) bool
}

// keepingPromises returns the log for Raft.
func (s *Seat) keepingPromises(log raft.LogStore) raft.LogStore {
	p, ok := s.State.(Promiser)
	if !ok {
		return log
	}
	return withoutGaps{promisingLog{log, p, s.done}}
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

// LastTerm returns the term of the log's last entry. It reports whether this node has a log, or has
// lost one.
func (s *Seat) LastTerm() (term uint64, member bool) {
	index, term := s.lastEntry()
	return term, index > 0 || s.guard.Abstains()
}
