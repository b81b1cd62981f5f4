package replica

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

const (
	// headStart is how long other writers wait for a process whose burst was interrupted.
	headStart = 2 * time.Second
	// burstRemembered is how long after the last commit of a burst a new leader still does that.
	burstRemembered = time.Minute
)

// Redo runs a statement on the leader, for the process and the database of an early commit.
type Redo func(context.Context, capability.Statement) error

// burst describes the last transaction of a database, if that was part of a burst. Only memory has
// it, so a replica that starts from a later snapshot refuses a redo.
type burst struct {
	*pb.BurstMark // nil for none

	term    uint64
	applied time.Time
}

func (f *fsm) burstOf(s *stored) burst {
	f.mu.Lock()
	defer f.mu.Unlock()
	return s.burst
}

// resend sends commits to the leader, as one transaction. It retries until it knows the outcome.
func (e *EarlyCommits) resend(commits []*burstCommit) error {
	first, ids, changes := commits[0], slices.Clone(commits[0].after[:]), pages.NewChanges(nil, "")
	for _, b := range commits {
		ids = append(ids, b.id[:]...)
		if err := changes.Add(b.own.changes); err != nil {
			return err
		}
	}
	entry, err := encodeEntry(&pb.DatabaseEntry{
		ProviderId: first.db.provider, Name: first.db.name, Commit: &pb.DatabaseCommit{Size: changes.Size()},
	}, changes, changes.Written())
	if err != nil {
		return err
	}
	s := capability.RedoCommits.With(
		capability.Value{Kind: capability.Blob, Bytes: ids}, capability.Value{Kind: capability.Blob, Bytes: entry})
	s.Urgent = true
	for {
		err := capability.FromError(first.redo(e.life, s))
		if err == nil {
			e.resent(len(commits))
			return nil
		}
		passes := err.Status == capability.Unavailable || err.Status == capability.Timeout || err.Status == capability.Conflict
		if !passes || !retry.Pause(e.life, raftgroup.RetryDelay) {
			return err
		}
	}
}

var (
	errBadRedo     = capability.Errorf(capability.InvalidRequest, "the commits that were sent again are malformed")
	errOverwritten = capability.Errorf(capability.InvalidRequest, "another writer has changed the database meanwhile")
)

// redo runs [capability.RedoCommits]. The database may have any number of the commits already,
// because the blocks of all of them replace those of the first ones.
func (c *Conn) redo(ctx context.Context, s capability.Statement) error {
	d, process, args := c.db, c.txn.limits.Fence.process(), slices.Collect(s.Args.All())
	if len(args) != 2 || c.sql.Conn != nil || d.holder != nil || process == "" {
		return errBadRedo
	}
	ids, changes := slices.Collect(slices.Chunk(args[0].Bytes, len(Call{}.ID))), pages.NewChanges(nil, "")
	commit, err := receiveEntry(args[1].Bytes, changes)
	if err != nil || commit == nil || len(ids) < 2 || len(args[0].Bytes)%len(Call{}.ID) != 0 {
		return errBadRedo
	}
	last := ids[len(ids)-1]
	if err := c.txn.takeTurn(); err != nil { // from now on, no earlier attempt can arrive
		return err
	}
	defer c.txn.endTurn()
	if d.newest().wait(ctx) != nil || !d.valid() {
		return d.gone()
	}
	if found, _ := d.seat.State.committed(Call{ID: [16]byte(last)}); found != nil {
		return c.group.lender.awaitShown(ctx, d.key, d.file.State().Transactions)
	}
	mark := d.seat.State.burstOf(d.stored)
	if mark.GetProcess() != process || !slices.ContainsFunc(ids, func(id []byte) bool { return bytes.Equal(id, mark.GetId()) }) {
		return errOverwritten
	}
	// The commits have returned, so no quota or full disk refuses them. They fit into one entry.
	return c.commit(changes, &pb.CommittedCall{CallId: last, Incomplete: true}, &pb.BurstMark{Process: process, Id: last}).wait(ctx)
}

// awaitRedoOfTerm gives a process a head start if an election has interrupted its burst. Nobody has
// the turn of the new database yet.
func (d *database) awaitRedoOfTerm() {
	if b := d.seat.State.burstOf(d.stored); b.BurstMark != nil && b.term != d.term && time.Since(b.applied) < burstRemembered {
		d.turn <- struct{}{}
		d.group.commits.Go(d.keepTurnForRedo)
	}
}

// keepTurnForRedo ends the caller's turn. If the last transaction was part of a burst, its process
// gets the turn before any other writer, whose commit would make it lose the rest of the burst.
func (d *database) keepTurnForRedo() {
	if d.seat.State.burstOf(d.stored).BurstMark != nil {
		select {
		case d.turnForRedo <- struct{}{}:
			return
		case <-time.After(headStart):
		case <-d.ended:
		}
	}
	d.endTurn()
}

// redoTurnOf returns the channel on which a writer may get the turn before the others, or nil.
func (d *database) redoTurnOf(c claim) <-chan struct{} {
	if c.process == "" || d.holder != nil || d.seat.State.burstOf(d.stored).GetProcess() != c.process {
		return nil
	}
	return d.turnForRedo
}
