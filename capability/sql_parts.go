package capability

import (
	"maps"
	"slices"
	"sync/atomic"
)

// The sizes of the parts of a result, in bytes. A part has whole rows, and ends with the row that
// reaches its size.
const (
	FirstPart = 1 << 20
	LaterPart = 256 << 10
	// MaxPart leaves room for the largest row in any part.
	MaxPart = MaxRows + 2*FirstPart
	// MaxLargeArguments is [MaxArguments] with [Statement.InParts]. It fits the largest row.
	MaxLargeArguments = MaxRows
)

// Spool keeps the later parts of a result on the disk, until the guest reads them.
type Spool interface {
	// Write adds a copy of a part.
	Write(part Values) error
	// Next removes the oldest part, and returns it. more reports whether others follow.
	Next() (part Values, more bool, err error)
	// Empty reports whether it has no parts. It then holds nothing that must be released.
	Empty() bool
	// Clear drops all parts.
	Clear()
}

// AddPart adds rows to a result, which keeps the memory of the first part. If the spool can't
// begin, as on a full disk, up to [MaxRows] stay in memory.
func (r *Result) AddPart(part Values) (err error) {
	switch {
	case len(part) == 0:
		return nil
	case r.Rows == nil:
		r.Rows = part
		return nil
	case r.Rest == nil:
		return ErrTooManyRows
	}
	if err = r.Rest.Write(part); err != nil && r.Rest.Empty() && len(r.Rows)+len(part) <= MaxRows {
		r.Rows, err = append(r.Rows, part...), nil
	}
	return err
}

// DropRows drops all parts of a result.
func (r *Result) DropRows() {
	if r.Rows = nil; r.Rest != nil {
		r.Rest.Clear()
	}
}

// Settle ends a call that had a spool, which may be nil. The result keeps the spool only if the
// call has succeeded and has left parts there.
func (r *Result) Settle(spool Spool, succeeded bool) {
	if spool != nil && (!succeeded || r.Rest == nil || spool.Empty()) {
		spool.Clear()
		r.Rest = nil
	}
}

// ErrRowsDropped is the error for reading parts that are gone.
var ErrRowsDropped = Errorf(InvalidRequest,
	"the remaining rows of the query are gone, because they were closed or not read for an hour; run the query again")

// Cursors holds the results that a guest hasn't read to their end, by their numbers. The zero value
// is ready for use. It is not safe for concurrent use.
type Cursors struct{ open map[int64]Spool }

// maxCursors is far more than the spools that an app can have, so most of them have expired.
const maxCursors = 1024

// lastCursor is shared, so that a reused guest can't meet a number of an earlier request again.
var lastCursor atomic.Int64

// Add takes over [Result.Rest], and returns its number, or 0 for nil.
func (c *Cursors) Add(rest Spool) int64 {
	if rest == nil {
		return 0
	}
	if c.open == nil {
		c.open = map[int64]Spool{}
	}
	if len(c.open) == maxCursors {
		c.Drop(slices.Min(slices.Collect(maps.Keys(c.open))))
	}
	number := lastCursor.Add(1)
	c.open[number] = rest
	return number
}

// Next returns the next part of a result, and its number again, or 0 after the last part.
func (c *Cursors) Next(number int64) (part Values, again int64, err error) {
	if c.open[number] == nil {
		return nil, 0, ErrRowsDropped
	}
	part, more, err := c.open[number].Next()
	if !more {
		c.Drop(number)
		number = 0
	}
	return part, number, err
}

// Drop drops the remaining parts of a result. It ignores unknown numbers.
func (c *Cursors) Drop(number int64) {
	if rest := c.open[number]; rest != nil {
		rest.Clear()
		delete(c.open, number)
	}
}

// Close drops all results.
func (c *Cursors) Close() {
	for number := range c.open {
		c.Drop(number)
	}
}
