package volume

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"time"
)

// Writer identifies one run of a process, or one command that changes its volume. Only the writer
// that took the volume last can change it, and the databases of the process. It is random, because
// a restore would turn a counter back.
//
// A command reserves the volume first. The process then stops, and waits until the reservation has
// ended.
type Writer uint32

// reservedFor is how long a reservation lasts unless it is renewed, in seconds.
const reservedFor = 15

// StoreWithin is how long a process that has ended waits for its last changes without any progress.
const StoreWithin = 30 * time.Second

var (
	// ErrReserved means that a command is changing the volume, or waits for that.
	ErrReserved = errors.New("`wasmatrix volume put` is changing the volume")
	// ErrTaken means that the writer can't write any more.
	ErrTaken = errors.New("the volume was restored, or another writer has taken it")
)

// NewWriter returns a writer that has no volume yet.
func NewWriter() Writer { return Writer(1 + rand.IntN(math.MaxInt32)) } //nolint:gosec // it is no secret

const unreserved = "(reserved < unixepoch() OR reserved_by = ?1)"

// Take ends the writes of all earlier writers. It creates the volume if there is none.
func (w Writer) Take(ctx context.Context, run Run) error {
	return run.within(ctx, "BEGIN IMMEDIATE;"+schema, func() error {
		if err := w.inheritSetUps(ctx, run); err != nil {
			return err
		}
		rows, err := run.rows(ctx, "UPDATE writer SET number = ?1, batch = 0, open = 1 WHERE "+unreserved+" RETURNING 1", int(w))
		if err == nil && len(rows) == 0 {
			return ErrReserved
		}
		if err == nil { // a writer that crashed may have had deleted files open
			_, err = run.rows(ctx, fmt.Sprintf(`PRAGMA user_version = %d;
				DELETE FROM contents WHERE file IN (SELECT file FROM files EXCEPT SELECT file FROM names);
				DELETE FROM files WHERE file NOT IN (SELECT file FROM names)`, w))
		}
		return err
	})
}

// Check returns [ErrTaken] or [ErrReserved] if the writer must stop. batch is the last one that it
// has stored.
func (w Writer) Check(ctx context.Context, run Run, batch int64) error {
	rows, err := run.rows(ctx, "SELECT "+unreserved+" FROM writer WHERE number = ?1 AND batch >= ?2", int(w), batch)
	switch {
	case err != nil:
		if exists, failed := run.has(ctx, "writer"); failed == nil && !exists {
			return ErrTaken
		}
		return err
	case len(rows) == 0:
		return ErrTaken
	case rows[0][0].Int == 0:
		return ErrReserved
	}
	return nil
}

// Reserve asks the process to stop, or renews that. It returns a count of the last writer's
// heartbeats, or 0 if that writer has left.
func (w Writer) Reserve(ctx context.Context, run Run) (beats int64, _ error) {
	err := run.within(ctx, "BEGIN IMMEDIATE;"+schema, func() error {
		rows, err := run.rows(ctx, "UPDATE writer SET reserved = unixepoch() + ?2, reserved_by = ?1 WHERE "+unreserved+
			" RETURNING open", int(w), reservedFor)
		if err == nil && len(rows) == 0 {
			return ErrReserved
		}
		if err == nil {
			beats = rows[0][0].Int
		}
		return err
	})
	return beats, err
}

// Leave says that the writer has ended, and so has its reservation.
func (w Writer) Leave(ctx context.Context, run Run) error {
	_, err := run.rows(ctx, "UPDATE writer SET open = open AND number != ?1, reserved = iif(reserved_by = ?1, 0, reserved)", int(w))
	return err
}
