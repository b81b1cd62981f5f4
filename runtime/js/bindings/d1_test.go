package bindings_test

import (
	"context"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

// losing has real databases, but replaces one statement and reports a failure for it.
type losing struct {
	capability.SQL

	at, instead string
	status      capability.Status
}

func (l *losing) Connect(database string, own bool) capability.SQLConn {
	return losingConn{l.SQL.Connect(database, own), l}
}

type losingConn struct {
	capability.SQLConn

	of *losing
}

func (c losingConn) Run(ctx context.Context, s capability.Statement) (capability.Result, error) {
	s.Then = nil // as with a leader of version 0.4
	if c.of.at == "" || !strings.Contains(s.Text, c.of.at) {
		return c.SQLConn.Run(ctx, s)
	}
	c.of.at, s.Text = "", c.of.instead
	result, err := c.SQLConn.Run(ctx, s)
	if err == nil {
		err = capability.Errorf(c.of.status, "the leader was lost")
	}
	return result, err
}

// A rolling restart once failed the batches that were open when the leader handed over.
func TestBatchIsRepeatedOnlyIfItWasRolledBack(t *testing.T) {
	for l, result := range map[*losing]string{
		{at: "VALUES (2)", instead: "ROLLBACK", status: capability.Unavailable}: "[true,3]",
		{at: "COMMIT", instead: "ROLLBACK", status: capability.Unavailable}:     "[true,3]",
		{at: "COMMIT", instead: "COMMIT", status: capability.Timeout}:           "[false,3]",
	} {
		p := openProviders(t, true)
		p.WrapSQL(func(databases capability.SQL) capability.SQL {
			l.SQL = databases
			return l
		})
		want(t, p.script(jstest.App{})(`await env.DB.prepare('CREATE TABLE t (v)').run();
			const inserts = [1, 2].map((n) => env.DB.prepare('INSERT INTO t VALUES (' + n + ')'));
			const done = await env.DB.batch(inserts).then(() => true, () => false);
			return [done, await env.DB.prepare('SELECT sum(v) AS n FROM t').first('n')]`), result)
		want(t, l.at, "")
	}
}
