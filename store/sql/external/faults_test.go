//go:build all

package external

import (
	"context"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/relay"
	"github.com/wasmatrix/wasmatrix/internal/sqlserver"
)

func (r rig) endless() string {
	return r.pick("INSERT INTO t (v) SELECT 'endless' FROM pg_sleep(600)",
		"INSERT INTO t (v) SELECT 'endless' FROM seq_1_to_100000000000 WHERE seq + RAND() < 0")
}

func TestACanceledStatementEndsOnTheServer(t *testing.T) {
	onBoth(t, func(r rig) {
		s := r.provider(capability.ConfigMaxConnections, "1")
		g := r.guest(s)
		id := g.id()
		ctx, cancel := context.WithCancel(r.Context())
		wait := g.begin(ctx, r.endless())
		r.running("endless", true)
		cancel()
		r.isError(wait(), capability.Interrupted, "the server has canceled", "the statement")
		r.running("endless", false)
		if g.id() != id {
			r.Error("the guest has lost its connection")
		}
		g.Close()
		if r.guest(s).id() == id {
			r.Error("a late request to cancel could reach the next guest")
		}
	})
}

func TestAStatementThatIgnoresItsCancellationEndsToo(t *testing.T) {
	r := newRig(t, capability.Postgres)
	g := r.guest(r.provider())
	ctx, cancel := context.WithCancel(t.Context())
	wait := g.begin(ctx, `DO $$ BEGIN LOOP BEGIN PERFORM pg_sleep(600), 'stubborn';
		EXCEPTION WHEN query_canceled THEN END; END LOOP; END $$`)
	r.until("it sleeps", func() bool {
		return r.Admin("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") == "1"
	})
	cancel()
	if wait() == nil {
		t.Error("no error")
	}
	r.running("stubborn", false)
	g.gets("1", "SELECT 1")
}

func TestStoppingTheProviderEndsStatementsAndTransactions(t *testing.T) {
	onBoth(t, func(r rig) {
		s := r.provider()
		idle, busy := r.guest(s), r.guest(s)
		idle.must("BEGIN")
		idle.must(write)
		wait := busy.begin(r.Context(), r.endless())
		r.running("endless", true)
		s.Close()
		r.isError(wait(), capability.Unavailable, "stopped", "the statement")
		r.running("endless", false)
		if idle.fails(capability.Unavailable, "stopped", "COMMIT").InTransaction {
			r.Error("the transaction goes on")
		}
		idle.Close()
		next := r.guest(r.provider())
		next.must("ALTER TABLE t ADD w int") // it waits for all locks
		next.gets("0", "SELECT count(*) FROM t")
	})
}

func TestACommitWithoutAnAnswerHasAnUnknownOutcome(t *testing.T) {
	onBoth(t, func(r rig) {
		r.Parallel() // each waits for the grace
		between := relay.New(r, r.Addr)
		s := r.open(strings.Replace(r.URL(sqlserver.Database), r.Addr, between.Addr, 1))
		tests := []struct {
			before, text string
			want         capability.Status
			says         string
		}{
			{"BEGIN", "COMMIT", capability.Timeout, "unknown whether changes were committed"},
			{"SELECT 1", write, capability.Timeout, "unknown whether changes were committed"},
			{"BEGIN", write, capability.Interrupted, "nothing was committed"},
		}
		var guests []guest
		for _, test := range tests {
			guests = append(guests, r.guest(s))
			guests[len(guests)-1].must(test.before)
		}
		between.Silence()
		var waits []func() error
		for n, test := range tests {
			ctx, cancel := context.WithCancel(r.Context())
			c := guests[n].SQLConn.(*conn)
			c.link.session = canceling{c.link.session, cancel}
			waits = append(waits, guests[n].begin(ctx, test.text))
		}
		for n, test := range tests {
			r.isError(waits[n](), test.want, test.says, test.text)
			guests[n].gets("1", "SELECT 1")
		}
	})
}

// canceling ends the context of a statement when it is too late to hold the statement back.
type canceling struct {
	session

	stop func()
}

func (c canceling) run(st capability.Statement, out *result) error {
	c.stop()
	return c.session.run(st, out)
}

func TestGuestsGoOnAfterARestartOfTheServer(t *testing.T) {
	onBoth(t, func(r rig) {
		s := r.provider()
		pooled, open, writing, reading := r.guest(s), r.guest(s), r.guest(s), r.reader(s)
		open.must("BEGIN")
		open.must(write)
		wrote := writing.begin(r.Context(), r.endless())
		read := reading.begin(r.Context(), r.pick("SELECT pg_sleep(600), 'reading'", "SELECT SLEEP(600), 'reading'"))
		r.running("endless", true)
		r.running("reading", true)
		pooled.must(write)
		pooled.Close()

		r.Stop()
		r.isError(wrote(), capability.Timeout, "unknown whether", "a write")
		r.isError(read(), capability.Unavailable, "nothing was committed", "a read")
		r.isError(r.provider().Check(r.Context()), capability.Unavailable, "refused", "the check")
		r.Start()

		r.guest(s).gets("1", "SELECT count(*) FROM t")
		if open.fails(capability.Unavailable, "before the statement", "COMMIT").InTransaction {
			r.Error("the transaction goes on")
		}
		for _, g := range []guest{open, writing, reading} {
			g.gets("1", "SELECT count(*) FROM t")
		}
	})
}
