package replica

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// Replacement has the terms on which an operator gives a database other content.
type Replacement struct {
	// ID is the same for all attempts, as in [Call]. With zeros, each attempt replaces the database.
	ID [16]byte
	// Keep leaves a database that exists as it is.
	Keep bool
	// Owner gets a database that is created, whatever its quota is.
	Owner string
	// HoldJobs holds the jobs of the new content, except those that still wait in the database.
	HoldJobs bool
	// Check is called with the turn, before the commit. Its error ends the replacement. It may be nil.
	Check func() error

	// unrecorded keeps the change out of the history, unless it fits into one entry.
	unrecorded bool
}

// Replaced is the result of a replacement.
type Replaced struct {
	Kept bool // nothing was changed, because the database exists
	Size int64
	// Restoring the database to this time undoes the replacement. It is zero if the database was
	// created, or if the history lacks what it had.
	Undo time.Time
}

// replace gives the database the content that prepare returns. Other transactions continue until
// that is ready.
func (d *database) replace(ctx context.Context, r *Replacement, prepare func() (*pages.Changes, error)) (Replaced, error) {
	if result, settled, err := d.settled(ctx, r); settled {
		return result, err
	}
	content, err := prepare()
	if err != nil {
		return Replaced{}, err
	}
	if err := d.takeTurn(ctx, adminClaim); err != nil {
		_ = content.Close() // nothing in it is needed
		return Replaced{}, err
	}
	return d.replaceInTurn(ctx, r, content)
}

// replaceInTurn ends the caller's turn, and takes over the content.
func (d *database) replaceInTurn(ctx context.Context, r *Replacement, content *pages.Changes) (Replaced, error) {
	result, settled, err := d.settled(ctx, r)
	if !settled && content.Size() > 0 {
		err = d.mayCreate(Limits{Owner: r.Owner})
	}
	if !settled && err == nil && r.HoldJobs && d.provider == capability.QueueDatabases {
		err = d.holdJobs(ctx, content)
	}
	if !settled && err == nil && r.Check != nil {
		err = r.Check()
	}
	if settled || err != nil {
		d.endTurn()
		_ = content.Close() // nothing in it is needed
		return result, err
	}
	var call *pb.CommittedCall
	size, undo := content.Size(), int64(0)
	if d.tip().size > 0 {
		undo = d.group.Now().UnixNano()
	}
	if r.ID != [16]byte{} {
		outcome := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(size)), uint64(undo))
		call = &pb.CommittedCall{CallId: r.ID[:], Outcome: outcome}
	}
	if err := d.commit(content, call, r).wait(ctx); err != nil {
		return Replaced{}, err
	}
	return d.replaced(size, undo), nil
}

// settled waits for the batches. Then it reports whether a replacement must not go on: an earlier
// attempt has succeeded, the database is kept, or there is an error.
func (d *database) settled(ctx context.Context, r *Replacement) (Replaced, bool, error) {
	if err := d.newest().wait(ctx); err != nil {
		return Replaced{}, true, d.gone()
	}
	const outcomeSize = 16
	if call, _ := d.seat.State.committed(Call{ID: r.ID}); r.ID != [16]byte{} && len(call.GetOutcome()) == outcomeSize {
		size, undo := binary.BigEndian.Uint64(call.GetOutcome()), binary.BigEndian.Uint64(call.GetOutcome()[outcomeSize/2:])
		return d.replaced(int64(size), int64(undo)), true, nil
	}
	kept := r.Keep && d.tip().size > 0
	return Replaced{Kept: kept}, kept, nil
}

func (d *database) replaced(size, undo int64) Replaced {
	at := time.Unix(0, undo)
	if undo == 0 || at.Before(d.seat.State.history.Load().Reach().Since(d.inHistory())) {
		at = time.Time{}
	}
	return Replaced{Size: size, Undo: at}
}
