package capability

import (
	"context"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Limits of [Statement.Then]. A longer transaction takes several calls.
const (
	MaxSequence      = 1000    // statements
	MaxSequenceBytes = 1 << 20 // of their texts and arguments
)

// Commit is the only text that may end the transaction in [Statement.Then]. It must come last.
const Commit = "COMMIT"

// Next returns statement n of Then as a statement of its own.
func (s *Statement) Next(n int) Statement {
	next := *s
	next.Text, next.Args, next.Names, next.Then = string(s.Then[n].GetText()), s.Then[n].GetArguments(), nil, nil
	return next
}

// ThenCommits reports whether the last statement of Then ends the transaction.
func (s *Statement) ThenCommits() bool {
	return len(s.Then) > 0 && string(s.Then[len(s.Then)-1].GetText()) == Commit
}

// observeEarlier reports each earlier statement of a result as a call of its own. It returns the
// text of the last statement, and how long the others took.
func (s *Session) observeEarlier(
	ctx context.Context, capabilityID string, st *Statement, r *Result,
) (text string, took time.Duration) {
	report := func(id string, call Step) {
		_ = s.ended(s.observer.Calling(ctx, call.Type, call.Operation), call, id, nil) // it returns the given error
	}
	text, r.Earlier = st.Text, r.Earlier[:min(len(r.Earlier), len(st.Then))]
	for n, e := range r.Earlier {
		call := Step{Type: TypeSQL, Operation: "statement", Text: text, Took: time.Duration(e.GetTookNanoseconds())}
		report(capabilityID, call)
		text, took = string(st.Then[n].GetText()), took+call.Took
		if id := st.Then[n].GetJobOf(); id != "" && (n+1 < len(r.Earlier) || len(r.Rows) > 0) {
			report(id, Step{Type: TypeQueue, Operation: "send"})
		}
	}
	return text, took
}

// JobStatement returns the statement with which [Session.SendJobIn] would begin, for
// [Statement.Then]. The job is sent if that returns a row. Otherwise, and if there is no statement,
// the caller must use SendJobIn, which creates missing tables or returns the error.
func (s *Session) JobStatement(in Connection, capabilityID, queue string, j Job) (next *pb.NextStatement) {
	if queues, q, err := s.queue(capabilityID, queue, &j); err == nil && s.holds(&connection{Connection: in, dialect: SQLite}, q) {
		_, _ = queues.SendWith(func(st Statement) (Result, error) { // it returns the error below
			next = &pb.NextStatement{Text: []byte(st.Text), Arguments: st.Args, JobOf: capabilityID}
			return Result{}, context.Canceled
		}, q, j)
	}
	return next
}
