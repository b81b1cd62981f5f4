package replica

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// maxEarlier limits the results that a call may have before it commits, in bytes. The replicas must
// remember them, and large ones would push out other calls.
const maxEarlier = 16 << 10

// runSequence runs a statement, and then those of [capability.Statement.Then].
func (c *Conn) runSequence(ctx context.Context, call Call, s capability.Statement) (capability.Result, error) {
	if len(s.Then) == 0 {
		return c.run(ctx, call, s)
	}
	began, size := time.Now(), 0
	r, err := c.run(ctx, call, s)
	for n := 0; n < len(s.Then) && err == nil && c.sql.Conn != nil && c.sql.InTransaction(); n++ {
		done := &pb.EarlierStatement{
			Outcome: r.Outcome(), Changes: c.state.Changes, TotalChanges: c.state.TotalChanges,
			TookNanoseconds: int64(time.Since(began)),
		}
		next := s.Next(n)
		size += proto.Size(done)
		if size > capability.LargeRows || size > maxEarlier && c.txn.hasTurn && next.Text == capability.Commit {
			break
		}
		same, state := Call{ID: call.ID, earlier: append(r.Earlier, done)}, c.state
		began, r = time.Now(), capability.Result{}
		if err = next.Validate(); err == nil {
			r, err = c.run(ctx, same, next)
		}
		if r.Earlier = same.earlier; s.Then[n].GetJobOf() == "" {
			continue
		}
		if c.state = state; c.sql.Conn != nil {
			c.sql.Use(&c.txn, &c.state)
		}
		if len(r.Rows) == 0 {
			break
		}
	}
	return r, err
}
