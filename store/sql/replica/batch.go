package replica

import (
	"context"
	"errors"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

const (
	// entryBlocks is the most blocks in one entry, and entryOutcomes the most bytes of remembered
	// results.
	entryBlocks   = 64
	entryOutcomes = 256 << 10
	// entriesInFlight is how many entries of a large transaction Raft has at a time.
	entriesInFlight = 8
	// appInFlight limits the bytes of first and last entries that Raft has of one app at a time. The
	// commits of other apps wait behind them, and an app may have thousands of databases.
	appInFlight = 8 << 20
)

// batch holds transactions that are replicated together. While Raft has one, the next one gathers.
type batch struct {
	changes  *pages.Changes
	commit   *pb.DatabaseCommit
	outcomes int
	// alone is set for a transaction that takes several entries or replaces the database. It keeps
	// the turn until it is done.
	alone    bool
	passTurn func()
	grows    bool
	// unrecorded is that of its [Replacement].
	unrecorded bool

	done chan struct{}
	err  error // set before done is closed
}

// commit passes on a transaction and ends the caller's turn. It takes over the changes. call may be
// nil, and r is nil unless the changes replace the database. The next writer sees the transaction
// at once, and readers when the batch is done.
func (d *database) commit(changes *pages.Changes, call *pb.CommittedCall, r *Replacement) *batch {
	return d.enqueue(changes, call, nil, r, d.passTurn)
}

// enqueue is like commit, and calls passTurn when the next transaction may begin. mark is nil
// unless the transaction is part of a burst.
func (d *database) enqueue(
	changes *pages.Changes, call *pb.CommittedCall, mark *pb.BurstMark, r *Replacement, passTurn func(),
) *batch {
	alone := r != nil || changes.Len() > entryBlocks
	d.mu.Lock()
	d.writer = nil
	for len(d.batches) > 1 && (alone || !d.batches[1].takes(changes, call)) {
		first := d.batches[0]
		d.mu.Unlock()
		<-first.done
		d.mu.Lock()
	}
	defer d.mu.Unlock()
	if !alone {
		defer passTurn()
	}
	var b *batch
	if len(d.batches) > 1 {
		b = d.batches[1]
		if err := errors.Join(b.changes.Add(changes), changes.Close()); err != nil {
			d.end() // so that the batch isn't replicated with half of a transaction
		}
	} else {
		b = &batch{changes: changes, commit: &pb.DatabaseCommit{}, alone: alone, passTurn: passTurn, done: make(chan struct{})}
		if r != nil {
			b.commit.Replaces, b.unrecorded = true, r.unrecorded
		}
		d.batches = append(slices.Clip(d.batches), b)
	}
	if d.size == 0 {
		b.commit.Owner = d.creator
	}
	b.commit.Size, b.commit.Burst = changes.Size(), mark
	b.commit.Transactions++
	if call != nil {
		b.commit.Calls = append(b.commit.Calls, call)
		b.outcomes += resultBytes(call)
	}
	b.grows = b.grows || changes.Size() > d.size
	d.size = changes.Size()
	d.transactions++
	if len(d.batches) == 1 {
		d.group.commits.Go(func() { d.replicate(b) })
	}
	return b
}

// takes reports whether a transaction fits into the batch.
func (b *batch) takes(changes *pages.Changes, call *pb.CommittedCall) bool {
	return b.changes.Len()+changes.Len() <= entryBlocks && b.outcomes+resultBytes(call) <= entryOutcomes
}

// newest returns the last batch that isn't done, or nil.
func (d *database) newest() *batch {
	if d.holder != nil {
		return d.holder.newest()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.batches) == 0 {
		return nil
	}
	return d.batches[len(d.batches)-1]
}

// wait waits until a batch is done. b may be nil.
func (b *batch) wait(ctx context.Context) error {
	if b == nil {
		return nil
	}
	select {
	case <-b.done:
		return b.err
	case <-ctx.Done():
		return unsure(ctx.Err())
	}
}

// replicate passes one batch after another to Raft, until none is left. If one fails, the database
// ends: later transactions have built on it.
func (d *database) replicate(b *batch) {
	for b != nil {
		if b.err = d.gone(); d.valid() {
			b.err = d.propose(b)
		}
		if b.err != nil {
			d.end()
		}
		var next *batch
		d.mu.Lock()
		if d.batches = d.batches[1:]; len(d.batches) > 0 {
			next = d.batches[0]
		}
		d.mu.Unlock()
		if b.alone { // others may still be part of a writer's tip
			_ = b.changes.Close() // nothing in it is needed
			b.passTurn()
		}
		close(b.done)
		d.wakeWatchers()
		b = next
	}
}

// propose appends a batch to the log, and waits until this node has applied it.
func (d *database) propose(b *batch) error {
	var (
		inFlight []raft.ApplyFuture
		staged   int64
	)
	left, pace := b.changes.Written(), &d.seat.State.pace
	kept := left // the blocks that still take room in the changes
	rest := pace.resting()
	for past := d.recordOf(b, left); ; {
		e := &pb.DatabaseEntry{Term: d.term, ProviderId: d.provider, Name: d.name, Staged: staged}
		count := min(len(left), entryBlocks)
		// A commit without its delta ends the history on all replicas. Only the replacement of a
		// damaged database is worth that.
		if e.History = past.next(left[:count]); past.failure != nil && !b.commit.GetReplaces() {
			if !d.valid() { // a node that stops closes its files
				return d.gone()
			}
			return capability.FromError(past.failure)
		}
		if count == len(left) && past.done() {
			e.Commit, e.History = b.commit, past.commit(e.GetHistory())
		} else if err := d.mayStage(b); err != nil {
			if staged > 0 {
				d.unstage()
			}
			return err
		}
		raw, err := encodeEntry(e, b.changes, left[:count])
		if err != nil {
			return capability.Errorf(capability.Internal, "read the changes of the transaction: %w", err)
		}
		left, staged = left[count:], staged+int64(count*record)
		if e.GetCommit() != nil {
			return d.proposeCommit(raw, inFlight)
		}
		if b.alone && staged > checkEvery && d.group.short() { // the staged file gets their room
			b.changes.Discard(kept[:len(kept)-len(left)])
			kept = left
		}
		if past.began != 0 {
			f, err := d.seat.Apply(raw)
			if err != nil {
				return again(err)
			}
			inFlight = append(inFlight, f)
		} else if past.began, err = d.applyInTurn(raw); err != nil {
			// Without the first entry, the others could continue those of an abandoned transaction.
			return again(err)
		}
		yields := staged > entriesInFlight*entryBlocks*record && pace.hasNeighbors()
		for len(inFlight) == entriesInFlight || yields && len(inFlight) > 0 {
			if err := d.applied(inFlight[0]); err != nil {
				return again(err)
			}
			inFlight = inFlight[1:]
		}
		if yields {
			rest()
		}
	}
}

// unstage makes the replicas drop the blocks of an abandoned batch, by beginning an empty one.
func (d *database) unstage() {
	if raw, err := encodeEntry(&pb.DatabaseEntry{Term: d.term, ProviderId: d.provider, Name: d.name}, nil, nil); err == nil {
		_, _ = d.apply(raw) // the first entry of another leader drops them, too
	}
}

// proposeCommit appends the last entry of a batch, when the others are applied.
func (d *database) proposeCommit(entry []byte, others []raft.ApplyFuture) error {
	for _, f := range others {
		if err := d.applied(f); err != nil {
			return again(err)
		}
	}
	defer d.group.lessor.recall(d.key)()
	if _, err := d.applyInTurn(entry); err != nil {
		return unsure(again(err))
	}
	return nil
}

// applyInTurn appends an entry once it is within [appInFlight], and waits until it is applied.
func (d *database) applyInTurn(entry []byte) (index uint64, _ error) {
	app, size := fact.AppOf(d.name), min(len(entry), appInFlight)
	d.group.inFlight.Take(context.Background(), app, size) // the entries before it end with the seat
	defer d.group.inFlight.Give(app, size)
	return d.apply(entry)
}

// apply appends an entry, and waits until it is applied.
func (d *database) apply(entry []byte) (index uint64, _ error) {
	f, err := d.seat.Apply(entry)
	if err != nil {
		return 0, err
	}
	if err := d.applied(f); err != nil {
		return 0, err
	}
	return f.Index(), nil
}

func (d *database) applied(f raft.ApplyFuture) error {
	if err := d.seat.Wait(context.Background(), f); err != nil {
		return err
	}
	err, _ := f.Response().(error)
	return err
}
