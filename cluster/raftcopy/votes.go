package raftcopy

import (
	"bytes"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

// Raft's own keys.
var keyTerm, keyVoteTerm, keyCandidate = []byte("CurrentTerm"), []byte("LastVoteTerm"), []byte("LastVoteCand")

// votes is a store that keeps the node's vote in memory. Raft stores the term before it votes, and
// would need two more writes for the vote, which triples the time of an election on slow disks.
// A node must not vote twice in a term, so after a start, it counts as having voted in the stored
// term, for nobody. Only Raft's main loop uses the store.
//
// It also refuses votes while the node abstains. The transport can't stop a node that votes for
// itself, because an old entry names it as the only voter.
type votes struct {
	raft.StableStore

	guard     *Guard
	stored    uint64 // the node's term
	term      uint64 // of the vote
	candidate []byte
}

func newVotes(store raft.StableStore, guard *Guard) (*votes, error) {
	term, err := storedTerm(store)
	if err != nil {
		return nil, fmt.Errorf("read the term: %w", err)
	}
	return &votes{StableStore: store, guard: guard, stored: term, term: term, candidate: []byte("\x00nobody")}, nil
}

func (v *votes) GetUint64(key []byte) (uint64, error) {
	if bytes.Equal(key, keyVoteTerm) {
		return v.term, nil
	}
	return v.StableStore.GetUint64(key)
}

func (v *votes) SetUint64(key []byte, value uint64) error {
	switch {
	case bytes.Equal(key, keyTerm):
		return v.storeTerm(value)
	case !bytes.Equal(key, keyVoteTerm):
		return v.StableStore.SetUint64(key, value)
	case v.guard.Abstains():
		return raftlink.ErrAbstains
	}
	v.term = value
	return nil
}

// storeTerm writes only a new term. Raft sets the same one again when a candidate hears a leader.
func (v *votes) storeTerm(term uint64) error {
	if term == v.stored {
		return nil
	}
	if err := v.StableStore.SetUint64(keyTerm, term); err != nil {
		return err
	}
	v.stored = term
	return nil
}

func (v *votes) Get(key []byte) ([]byte, error) {
	if bytes.Equal(key, keyCandidate) {
		return v.candidate, nil
	}
	return v.StableStore.Get(key)
}

func (v *votes) Set(key, value []byte) error {
	if !bytes.Equal(key, keyCandidate) {
		return v.StableStore.Set(key, value)
	}
	v.candidate = append([]byte{}, value...) // Raft takes nil for no vote
	return nil
}

// keep stores the vote when Raft has stopped, because version 0.7 would vote again after a
// downgrade. An entry of that term does the same, since no other candidate of the term has it.
func (v *votes) keep(store raft.StableStore, lastEntryTerm uint64) error {
	if v.term <= lastEntryTerm {
		return nil
	}
	if err := store.Set(keyCandidate, v.candidate); err != nil {
		return err
	}
	return store.SetUint64(keyVoteTerm, v.term)
}

// storedTerm returns the term in a store, or 0 if it has none.
func storedTerm(store raft.StableStore) (uint64, error) {
	term, err := store.GetUint64(keyTerm)
	if err != nil && err.Error() == "not found" { // Raft compares the text, too
		return 0, nil
	}
	return term, err
}
