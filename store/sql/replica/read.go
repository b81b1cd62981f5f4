package replica

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

// ErrElsewhere is returned by [Group.Read] if the leader must run the statement. It has had no
// effect.
var ErrElsewhere = errors.New("the statement must run on the leader")

// Read runs queries on a follower's own copy, with the same result as on the leader. They must be
// outside of a transaction, and their connection must have no more than the statement's state.
func (g *Group) Read(
	ctx context.Context, provider, name string, s capability.Statement, l Limits,
) (r capability.Result, err error) {
	seat := g.Current()
	if seat == nil || !isQuery(s.Text) || !s.MayLag && !g.MayLease() {
		return r, ErrElsewhere
	}
	q := &query{group: g, key: key{provider, name}, limits: l}
	var from *pool
	if q.view, from = g.lessee.view(seat, q.key, g, s.MayLag); q.view == nil {
		return r, ErrElsewhere
	}
	defer q.view.Close()
	conn, err := from.take(ctx, q, q.view.State.Epoch, s.State.Settings, s.Functions.Declared)
	if err == nil {
		state := *s.State
		conn.Use(q, &state)
		r.Rest = s.Spool
		err = q.run(ctx, conn.Conn, s, &r)
		r.Computed = conn.Computed()
		from.give(conn)
	}
	switch e := capability.FromError(err); {
	case q.unfit, e != nil && e.Status != capability.InvalidRequest && e.Status != capability.Exhausted && ctx.Err() == nil:
		return capability.Result{}, ErrElsewhere
	case e != nil:
		r = capability.Result{Computed: r.Computed}
	}
	g.ownReads.Add(1)
	return r, err
}

// isQuery reports whether the first statement of a text may be one that only reads.
func isQuery(text string) bool {
	text, explained := strings.CutPrefix(text, "EXPLAIN QUERY PLAN ") // this is how drivers prepare a statement
	word, _ := capability.Keyword(text)
	return slices.Contains([]string{"SELECT", "WITH", "VALUES"}, word) || explained && sqlite.ChangesRows(word)
}

// query is what SQLite sees of a database on a follower. It implements [sqlite.Source].
type query struct {
	key

	group  *Group
	limits Limits
	view   *pages.View // for all statements of the call
	unfit  bool        // the call needs the leader, whatever SQLite has made of the error
}

func (q *query) run(ctx context.Context, conn *sqlite.Conn, s capability.Statement, r *capability.Result) error {
	if err := conn.SetFunctions(ctx, s.Functions); err != nil {
		return err
	}
	args := sqlite.ArgumentsOf(&s)
	for text := s.Text; text != ""; {
		if !isQuery(text) { // before it is prepared, which is when pragmas take effect
			return q.Write()
		}
		stmt, tail, err := conn.Prepare(ctx, text)
		if stmt == nil {
			return err
		}
		if stmt.Writes() {
			stmt.Close()
			return q.Write()
		}
		began := time.Now()
		err = stmt.Run(ctx, args, r)
		q.group.tellIfSlow(q.key, text[:len(text)-len(tail)], began)
		if q.unfit = q.unfit || conn.HasState(); err != nil {
			return err
		}
		text = tail
	}
	return nil
}

// tellIfSlow tells the leader about a statement if it was slow.
func (g *Group) tellIfSlow(k key, text string, began time.Time) {
	if took := time.Since(began); took >= slowAfter {
		m := k.message(pb.LeaseMessage_KIND_SLOW, 0)
		m.Text, m.Duration = slowStatement(text, began, took).Text, durationpb.New(took)
		g.lessee.send(m)
	}
}

// Read returns the query itself, which passes reads on to its view.
func (q *query) Read() (pages.Reader, error) { return q, nil }

// Size implements [pages.Reader].
func (q *query) Size() int64 { return q.view.Size() }

// ReadBlock implements [pages.Reader]. After an error, the leader's copy may still be good.
func (q *query) ReadBlock(n uint32, offset int, to []byte) error {
	err := q.view.ReadBlock(n, offset, to)
	q.unfit = q.unfit || err != nil
	return err
}

// Write refuses.
func (q *query) Write() error {
	q.unfit = true
	return ErrElsewhere
}

// Grow refuses.
func (q *query) Grow(int64) error { return q.Write() }

// Spill allows as much as on the leader. If this node's disk is full, the leader's may have space.
func (q *query) Spill(size int64) error {
	err := cmp.Or(spillQuota(size, max(q.limits.Quota, q.view.Size())), q.group.maySpill(size))
	q.unfit = q.unfit || err != nil
	return err
}

// Patience returns the provider's timeout.
func (q *query) Patience() time.Duration { return q.limits.Patience }

// App returns the app that runs the statement.
func (q *query) App() string { return q.limits.Owner }

// Done does nothing, since the view lasts for the call.
func (*query) Done() {}
