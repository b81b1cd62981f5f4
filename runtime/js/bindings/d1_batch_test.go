package bindings_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

// watched has real databases, and shows each call to a function first.
type watched struct {
	capability.SQL

	before func(*capability.Statement)
}

func (w watched) Connect(database string, own bool) capability.SQLConn {
	return watchedConn{w.SQL.Connect(database, own), w.before}
}

type watchedConn struct {
	capability.SQLConn

	before func(*capability.Statement)
}

func (c watchedConn) Run(ctx context.Context, s capability.Statement) (capability.Result, error) {
	c.before(&s)
	return c.SQLConn.Run(ctx, s)
}

func (p *providers) watchSQL(before func(*capability.Statement)) {
	p.WrapSQL(func(databases capability.SQL) capability.SQL { return watched{databases, before} })
}

// A batch of 50 took 52 round trips, and kept the writer's turn meanwhile.
func TestBatchIsOneCallWithTheResultsOfMany(t *testing.T) {
	var calls atomic.Int32
	current, old := newProviders(t, true), openProviders(t, true)
	current.watchSQL(func(*capability.Statement) { calls.Add(1) })
	old.Caller = current.Caller
	old.watchSQL(func(s *capability.Statement) { s.Then = nil })
	together, singly := current.script(jstest.App{}), old.script(jstest.App{})
	for _, tc := range []struct {
		call, part string
		calls      int32
	}{
		{`batch('CREATE TABLE t (v UNIQUE)', 'INSERT INTO t VALUES (1); INSERT INTO t VALUES (2) RETURNING v')`, `[{"v":2}],2,2`, 1},
		{`batch(...Array(50).fill('SELECT sum(v) AS n FROM t'))`, `[{"n":3}],0,0,false`, 1},
		{`batch('INSERT INTO t VALUES (3)', 'INSERT INTO t VALUES (1)', 'DELETE FROM t')`, "SQLITE_CONSTRAINT_UNIQUE", 1},
		{`batch('INSERT INTO t VALUES (3)', 'INSERT OR ROLLBACK INTO t VALUES (1)', 'DELETE FROM t')`, "UNIQUE", 1},
		{`batch('DELETE FROM t', 'SELECT \0')`, "zero byte", 1},
		{`env.DB.exec('DELETE FROM t\nSELECT 1\nSELECT missing\nSELECT 2')`, "Error in line 3", 1},
		{`batch('INSERT INTO t VALUES (7)', job('mail'), 'SELECT last_insert_rowid() AS id')`, `{"id":3}`, 5},
		{`batch('INSERT INTO t VALUES (8)', job('mail'), 'SELECT last_insert_rowid() AS id')`, `{"id":4}`, 1},
		{`batch('DELETE FROM t', job('other/mail'))`, "other/mail", 1},
		{`batch('UPDATE wasmatrix_queues SET bytes = 1e15', job('mail'), 'DELETE FROM t')`, "exceed its quota", 2},
		{`batch('INSERT INTO t VALUES (9)', 'SELECT hex(zeroblob(10000))')`, "0000", 2},
		{`batch('SELECT hex(zeroblob(600000))', 'SELECT 5 AS n').then((all) => all[1])`, `{"n":5}`, 2},
		{`batch(...Array(1100).fill('UPDATE t SET v = v WHERE v = 1'))`, "[[],1,0,true]", 2},
	} {
		script := `const job = (queue) => ({ statement: null, params: ['a', 'text', 0, queue, ''] });
			const batch = async (...all) => (await env.DB.batch(all.map((s) => s.params ? s : env.DB.prepare(s))))
				.map(({ results, meta }) => [results, meta.changes, meta.last_row_id, meta.changed_db]);
			return [await ` + tc.call + `.catch(String),
				await env.DB.prepare('SELECT group_concat(v), changes(), total_changes() FROM t').raw()]`
		got := together(script)
		wantPart(t, got, tc.part)
		want(t, got, singly(script))
		if n := calls.Swap(0) - 1; n != tc.calls {
			t.Errorf("%s took %d calls, want %d", tc.call, n, tc.calls)
		}
	}
	if jobs := current.jobs(); len(jobs) != 2 {
		t.Errorf("the jobs are %v, want two", jobs)
	}
}
