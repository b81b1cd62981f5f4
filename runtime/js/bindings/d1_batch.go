package bindings

import (
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// step is a statement or a job in the transaction of a call.
type step struct {
	of    *query // nil for BEGIN and COMMIT
	index int    // of the query that an error belongs to
	text  string
	args  capability.Values
	job   *pendingJob // may be nil
}

// stepsOf returns the transaction of some queries, and clears their results.
func stepsOf(begin string, queries []query) []step {
	steps := append(make([]step, 0, len(queries)+2), step{text: begin})
	for n := range queries {
		q := &queries[n]
		if q.outcome = (outcome{}); q.job != nil {
			steps = append(steps, step{index: q.index, job: q.job})
		}
		for _, text := range q.statements {
			steps = append(steps, step{of: q, index: q.index, text: text})
		}
		steps[len(steps)-1].args = q.args
	}
	if len(steps) == 2 && steps[1].job == nil { // a statement is a transaction by itself
		return steps[1:]
	}
	return append(steps, step{index: queries[len(queries)-1].index, text: capability.Commit})
}

// runSteps runs as many steps in each call as the database takes. Their rows may have room bytes.
// With an error, it returns the index of the failed query.
func (d *d1Connection) runSteps(ctx context.Context, steps []step, room int) (failed int, err error) {
	for together := true; len(steps) > 0; {
		var then []*pb.NextStatement
		if together && steps[0].job == nil && room-d.size > capability.LargeRows { // too many rows must prevent the commit
			then = d.sequenceOf(steps[1:])
		}
		done, err := d.runFirst(ctx, steps, then)
		if !d.begun && done > 0 { // a database that takes no sequences runs only BEGIN
			d.begun, together = true, done > 1 || len(then) == 0
		}
		switch {
		case err != nil:
			return steps[done].index, err
		case d.size > room && done < len(steps):
			return steps[done-1].index, errLargeResult
		}
		steps = steps[done:]
	}
	return 0, nil
}

// sequenceOf returns the first steps that fit into a call.
func (d *d1Connection) sequenceOf(steps []step) (then []*pb.NextStatement) {
	size := 0
	for _, s := range steps[:min(len(steps), capability.MaxSequence)] {
		next := &pb.NextStatement{Text: []byte(s.text), Arguments: s.args}
		if j := s.job; j != nil {
			next = d.session.JobStatement(d.Connection, j.id, j.queue, j.Job)
		}
		if size += len(next.GetText()) + len(next.GetArguments()); next == nil || size > capability.MaxSequenceBytes {
			break
		}
		then = append(then, next)
	}
	return then
}

// runFirst makes one call, and returns how many steps have succeeded.
func (d *d1Connection) runFirst(ctx context.Context, steps []step, then []*pb.NextStatement) (done int, err error) {
	if j := steps[0].job; j != nil {
		if _, err := d.session.SendJobIn(ctx, d.Number, j.id, j.queue, j.Job); err != nil {
			return 0, err
		}
		return 1, nil
	}
	if d.rows > capability.LargeRows && steps[0].of != nil { // batches with many rows take turns while memory is short
		if err := d.buffers.Take(ctx, capability.LargeRows); err != nil {
			return 0, err
		}
		defer d.buffers.Give(capability.LargeRows)
	}
	began, before := time.Now(), d.state
	r, err := d.session.Run(ctx, d.Connection, capability.Statement{
		Text: steps[0].text, Args: steps[0].args, Then: then, State: &d.state,
	})
	d.computed += r.Computed
	for n, e := range r.Earlier {
		o := outcome{
			result: capability.ResultOf(e.GetOutcome()), changes: e.GetTotalChanges() - before.TotalChanges,
			took: time.Duration(e.GetTookNanoseconds()),
		}
		o.result.InTransaction = true
		d.note(steps[n], o)
		began, before.Changes, before.TotalChanges = began.Add(o.took), e.GetChanges(), e.GetTotalChanges()
	}
	done, r.Earlier = len(r.Earlier), nil
	switch last := steps[done]; {
	case last.job != nil && len(r.Rows) == 0 && r.InTransaction && (err == nil || is(err, capability.InvalidRequest)):
		return done, nil // it begins the next call
	case err != nil:
		return done, err
	case last.text == capability.Commit: // the answer to a repeated call lacks these numbers
		d.state.Changes, d.state.TotalChanges = before.Changes, before.TotalChanges
	default:
		d.note(last, outcome{r, d.state.TotalChanges - before.TotalChanges, d.state.Commits != before.Commits, time.Since(began)})
	}
	return done + 1, nil
}

// note adds the outcome of a step to that of its query.
func (d *d1Connection) note(s step, o outcome) {
	q := s.of
	if q == nil {
		return
	}
	more := int64(cap(o.result.Rows) - cap(q.result.Rows))
	d.buffers.Add(more)
	d.rows, d.size = d.rows+more, d.size+len(o.result.Rows)-len(q.result.Rows)
	word, _ := capability.Keyword(s.text)
	changesSchema := o.result.InTransaction && (word == "CREATE" || word == "DROP" || word == "ALTER")
	q.outcome = outcome{o.result, q.changes + o.changes, q.changed || o.changed || o.changes > 0 || changesSchema, q.took + o.took}
}
