package external

import (
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

// result collects the outcome of a statement, up to [capability.MaxRows].
type result struct {
	capability.Result

	overflow func(cause error)       // cancels the statement
	borrow   func(bytes int64) error // waits for memory; nil for the node's own statements
	borrowed int
	tooLarge *capability.Error // why the rows were dropped
	// What a statement that fails has done before: nothing, or it may have committed a transaction.
	unsent, committed bool
}

// start begins a new set of rows, which replaces the one before.
func (r *result) start(columns []capability.Column) {
	r.Columns, r.Rows = columns, r.Rows[:0]
}

// add appends a copy of a value.
func (r *result) add(v capability.Value) {
	if r.tooLarge != nil {
		return
	}
	if more := len(r.Rows) + len(v.Bytes) - r.borrowed; more >= capability.LargeRows && r.borrow != nil {
		if err := r.borrow(int64(more)); err != nil {
			r.drop(capability.Errorf(capability.Exhausted, "%w", err))
			return
		}
		r.borrowed += more
	}
	if r.Rows = r.Rows.Append(v); len(r.Rows) > capability.MaxRows {
		r.drop(capability.ErrTooManyRows)
	}
}

func (r *result) drop(why *capability.Error) {
	r.Rows, r.tooLarge = nil, why
	r.overflow(why)
}

func text(b []byte) capability.Value { return capability.Value{Kind: capability.Text, Bytes: b} }

// timeOf returns the time that has one of the layouts, in UTC. A time that RFC 3339 can't express,
// such as infinity or 0000-00-00, stays text.
func timeOf(b []byte, layouts ...string) capability.Value {
	for _, layout := range layouts {
		if t, err := time.Parse(layout, string(b)); err == nil {
			if formatted, err := t.UTC().MarshalText(); err == nil {
				return capability.Value{Kind: capability.Time, Bytes: formatted}
			}
		}
	}
	return text(b)
}
