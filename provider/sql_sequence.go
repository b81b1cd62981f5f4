package provider

import (
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// sequenceMayCommit is like mayCommit, for a statement that others follow.
func sequenceMayCommit(s capability.Statement, inTransaction bool) bool {
	return s.ThenCommits() && (inTransaction || slices.ContainsFunc(s.Then[:len(s.Then)-1], func(next *pb.NextStatement) bool {
		word, _ := capability.Keyword(string(next.GetText()))
		return word != "SELECT"
	}))
}

// nextCall returns the call for a statement. If a repeated call has left its COMMIT to a later one,
// that keeps the id. The first attempt may still be on its way to a future leader, which must find
// it committed.
func (c *sqlConn) nextCall(s capability.Statement) replica.Call {
	if !c.inTransaction {
		c.repeated = replica.Call{}
	}
	if c.repeated.Attempt > 0 && (s.Text == capability.Commit || s.ThenCommits()) {
		return replica.Call{ID: c.repeated.ID, Attempt: c.repeated.Attempt + 1, Began: time.Now()}
	}
	return newCall()
}
