package raftcopy

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

// notedStore notes the keys of the numbers that are written.
type notedStore struct {
	raft.StableStore

	written []string
}

func (s *notedStore) SetUint64(key []byte, value uint64) error {
	s.written = append(s.written, string(key))
	return s.StableStore.SetUint64(key, value)
}

// On a slow disk, each further write delays an election or a shutdown by seconds.
func TestOnlyANewTermIsWritten(t *testing.T) {
	store := &notedStore{StableStore: raft.NewInmemStore()}
	must(t, store.StableStore.SetUint64(keyTerm, 1))
	v, err := newVotes(store, nil)
	must(t, err)
	must(t, v.keep(store, 1))
	for _, term := range []uint64{1, 2, 2} {
		must(t, v.SetUint64(keyTerm, term))
	}
	must(t, v.SetUint64([]byte("other"), 3))
	if want := []string{string(keyTerm), "other"}; !slices.Equal(store.written, want) {
		t.Errorf("wrote %q, want %q", store.written, want)
	}
}
