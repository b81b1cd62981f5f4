package raftgroup

import (
	"context"
	"errors"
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

	open []file
}

// file is a part of a store.
type file interface {
	Verify(ctx context.Context, pace damage.Pace) error
	Close() error
}

// openStore opens the store in a directory. See [Kind] for segments.
func openStore(dir string, segments bool) (*store, error) {
	bolt, err := raftlink.Open(raftboltdb.Options{Path: filepath.Join(dir, "raft.db"), MsgpackUseNewTimeFormat: true})
	if err != nil {
		return nil, err
	}
	if !segments {
		return &store{bolt, bolt, []file{bolt}}, nil
	}
	log, err := raftlog.Open(filepath.Join(dir, "log")) // bbolt has locked out other processes
	if err != nil {
		return nil, errors.Join(err, bolt.Close())
	}
	return &store{log, bolt, []file{log, bolt}}, nil
}

// verify reads its files.
func (s *store) verify(ctx context.Context, pace damage.Pace) error {
	for _, f := range s.open {
		if err := f.Verify(ctx, pace); err != nil {
			return err
		}
	}
	return nil
}

// Close closes its files.
func (s *store) Close() (err error) {
	for _, c := range s.open {
		err = errors.Join(err, c.Close())
	}
	return err
}
