package raftgroup

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

const (
	// catchUpTime is how long a copy may take to apply what is in flight.
	catchUpTime = 3 * time.Second
	// catchUpLook is how often it is looked at meanwhile. Raft announces no progress.
	catchUpLook = 10 * time.Millisecond
	// askCommitted begins a call that the group answers itself. The caller's applied index follows.
	askCommitted = "\x00committed"
)

// CaughtUp returns the current seat when its state has applied all that was acknowledged before the
// call, whether this node leads or not. applied returns the index of the last command that a state
// has applied, or 0 if it has applied none since it read a snapshot.
func (g *Group[S]) CaughtUp(ctx context.Context, applied func(S) uint64) (s *Seat[S], _ error) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTime)
	defer cancel()
	var index uint64
	err := until(ctx, func() (err error) {
		if s = g.Current(); s == nil {
			return errors.New("it has no copy that it can open")
		}
		if index, err = g.committed(ctx, s); err != nil {
			return err
		}
		if err = s.copy.Ready(ctx); errors.Is(err, raftcopy.ErrNoVote) { // a standby can be current, too
			return nil
		}
		return err
	})
	if err == nil {
		err = until(ctx, func() error { // Raft counts an entry as applied when it has queued it for the state
			last, inLog := s.LastCommand(index)
			if done := applied(s.State); s.Raft.AppliedIndex() < index || inLog && 0 < done && done < last {
				return fmt.Errorf("it has not applied entry %d yet", index)
			}
			return nil
		})
	}
	if err != nil {
		return nil, fmt.Errorf("this node's copy is not up to date: %w", err)
	}
	return s, nil
}

// committed asks the leader for an index that covers all acknowledged commands.
func (g *Group[S]) committed(ctx context.Context, s *Seat[S]) (uint64, error) {
	request := binary.BigEndian.AppendUint64([]byte(askCommitted), s.Raft.AppliedIndex())
	var (
		response []byte
		err      error
	)
	switch leader, self := g.Leader(); {
	case self:
		response = g.tellCommitted(ctx, s, request)
	case leader != "":
		response, err = g.Call(ctx, s, leader, request)
	}
	if err != nil {
		return 0, fmt.Errorf("ask the leader: %w", err)
	}
	if len(response) != 8 {
		return 0, errors.New("it finds no leader")
	}
	return binary.BigEndian.Uint64(response), nil
}

// tellCommitted answers that question, or returns nil unless this node leads. A follower learns of
// a commit with the next entry, or after seconds. So one that is behind gets an empty entry.
func (g *Group[S]) tellCommitted(ctx context.Context, s *Seat[S], request []byte) []byte {
	applied := bytes.TrimPrefix(request, []byte(askCommitted))
	if len(applied) != 8 || !s.Leads() || !s.views.begin(ctx) || g.Confirm(ctx, s) != nil {
		return nil
	}
	index, _ := s.LastCommand(s.Raft.CommitIndex())
	if binary.BigEndian.Uint64(applied) < index {
		s.Raft.Barrier(catchUpTime) // the follower waits for the result
	}
	return binary.BigEndian.AppendUint64(nil, index)
}

// LastCommand returns the index of the last command up to an index, and reports whether the log has
// it. If not, it returns the index of the last entry that the log lacks.
func (s *Seat[S]) LastCommand(index uint64) (_ uint64, inLog bool) {
	for entry := (raft.Log{}); index > 0 && s.store.GetLog(index, &entry) == nil; index-- {
		if entry.Type == raft.LogCommand {
			return index, true
		}
	}
	return index, false
}

// until repeats an attempt until it succeeds or ctx ends, and returns its last error.
func until(ctx context.Context, attempt func() error) error {
	for {
		err := attempt()
		if err == nil {
			return nil
		}
		if !retry.Pause(ctx, catchUpLook) {
			return err
		}
	}
}
