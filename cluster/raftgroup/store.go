package raftgroup

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/cluster/raftlog"
)

// store holds the log, the term and the vote of a seat.
type store struct {
	raft.LogStore
	raft.StableStore

	open []io.Closer
}

// openStore opens the store in a directory. See [Kind] for segments.
func openStore(dir string, segments bool) (*store, error) {
	bolt, err := raftlink.Open(raftboltdb.Options{Path: filepath.Join(dir, "raft.db"), MsgpackUseNewTimeFormat: true})
	if err != nil {
		return nil, err
	}
	if !segments {
		return &store{bolt, bolt, []io.Closer{bolt}}, nil
	}
	log, err := raftlog.Open(filepath.Join(dir, "log")) // bbolt has locked out other processes
	if damage.Is(err) {                                 // the state depends on the log, so it must go, too
		err = fmt.Errorf("%w; if other voters have the data, move %s away, and this node gets a new copy", err, filepath.Dir(dir))
	}
	if err != nil {
		return nil, errors.Join(err, bolt.Close())
	}
	return &store{log, bolt, []io.Closer{log, bolt}}, nil
}

// Close closes its files.
func (s *store) Close() (err error) {
	for _, c := range s.open {
		err = errors.Join(err, c.Close())
	}
	return err
}

// withoutGaps makes Raft delete the whole log when it receives a snapshot. Otherwise it keeps the
// newest entries, which may never have been committed, and may send them to others later.
type withoutGaps struct{ raft.LogStore }

// IsMonotonic implements [raft.MonotonicLogStore].
func (withoutGaps) IsMonotonic() bool { return true }
