//go:build all

package runtime

import (
	"context"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// sqlScript is JavaScript for testdata/sql/spin/eval, with what it prints.
type sqlScript struct{ name, grant, code, want string }

// runScripts runs each script as an instance with its name.
func runScripts(t *testing.T, services *engines, scripts ...sqlScript) {
	t.Helper()
	e := newEngine(t)
	m := compile(t, e, guest.AsyncQuickJS(t, "testdata/sql/spin/eval"))
	for _, s := range scripts {
		t.Run(s.name, func(t *testing.T) {
			session := services.session(t, s.name, strings.Fields(s.grant)...)
			exit, out := run(t, e, m, Spec{Session: session, MemoryLimit: 256 * mib}, s.code)
			if exit != (Exit{HasCode: true}) || strings.TrimSpace(out) != strings.TrimSpace(s.want) {
				t.Errorf("%+v\n%s\nwant%s", exit, out, s.want)
			}
		})
	}
}

//nolint:dupword // this is output
func TestComponentsUseSQLite(t *testing.T) {
	runScripts(t, withSQL(sqltest.Open(t)), sqlScript{"values", mayWrite, `
		const values = [v('integer', -(2n ** 63n)), v('real', 0.5), v('text', 'größe'), v('blob', [0, 255]), v('null')];
		for (const version of [sqlite2, sqlite3]) {
			print(version.Connection.open('default').execute('SELECT ? a, ? b, ? c, ? d, ? e', values));
		}`, `
{[a b c d e] [{[integer(-9223372036854775808) real(0.5) text(größe) blob([0 255]) null]}]}
{[a b c d e] [{[integer(-9223372036854775808) real(0.5) text(größe) blob([0 255]) null]}]}`,
	}, sqlScript{"counters", mayWrite, `
		const db = sqlite3.Connection.open('default');
		print(db.execute('CREATE TABLE t (n); INSERT INTO t VALUES (1), (2), (3)', []));
		db.execute('SELECT * FROM t', []);
		print(db.changes(), await db.lastInsertRowidAsync());
		db.execute('DELETE FROM t WHERE n = 0', []);
		print(await db.changesAsync(), db.lastInsertRowid());`, `
{[] []}
3 3
0 3`,
	}, sqlScript{"labels", mayWrite + ",sql:database:shared", `
		sqlite3.Connection.open('shared').execute('CREATE TABLE t (n)', []);
		for (const label of ['shared', 'sql/shared', 'default', 'sql/default', 'labels', 'other', 'none/default', 'no name']) {
			await attempt(() => sqlite3.Connection.open(label).execute('SELECT count(*) FROM sqlite_schema', []).rows);
		}
		await attempt(() => postgres4.Connection.open('sql'));
		await attempt(() => mysql2.Connection.open('mysql://app:secret@localhost/shop'));`, `
[{[integer(1)]}]
[{[integer(1)]}]
[{[integer(0)]}]
[{[integer(0)]}]
[{[integer(0)]}]
access-denied
access-denied
no-such-database
connection-failed(provider "sql" has a sqlite database, not postgres: use Spin's interface for sqlite, or another provider)
connection-failed(the address must be the id of a provider, or PROVIDER/DATABASE; ` +
		`the provider has the URL and the password: wasmatrix provider start sql --id ID --backend mysql://…)`,
	}, sqlScript{"errors", mayWrite, `
		const db = sqlite3.Connection.open('default'), large = new Uint8Array(6 << 20);
		await attempt(() => db.execute('SELECT * FROM nothing', []));
		await attempt(() => db.executeAsync('SELECT * FROM nothing2', []));
		await attempt(() => db.execute('SELECT ?, ?, ?', [v('blob', large), v('blob', large), v('text', 'x'.repeat(6 << 20))]));
		await attempt(() => db.execute(' '.repeat(5 << 20), []));`, `
io(near "nothing": syntax error)
io(no such table: nothing2)
io(the arguments have more than 16777216 bytes)
io(the statement has 5242880 bytes; the limit is 4194304: pass large values as arguments)`,
	}, sqlScript{"dropping", mayWrite, `
		sqlite3.Connection.open('default').execute('CREATE TABLE t (n)', []);
		for (let n = 0; n < 100; n++) { // more than the limit of open connections
			const db = sqlite3.Connection.open('default');
			db.execute('BEGIN; INSERT INTO t VALUES (1)', []);
			db[Symbol.dispose]();
		}
		print(sqlite3.Connection.open('default').execute('SELECT count(*) FROM t', []).rows);`, "[{[integer(0)]}]",
	}, sqlScript{"streams", mayWrite, `
		const db = await sqlite3.Connection.openAsync('default');
		const numbers = 'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ?) SELECT i, CAST(i AS TEXT) FROM n';
		const query = (n) => db.executeAsync(numbers, [v('integer', n)]);
		const { rows, end } = await all(query(1000n));
		print(rows.length, rows.at(-1), end, (await all(query(0n))).rows);
		const [, stream, result] = await query(5n);
		await result.read(); // before the rows
		print(await stream.read(2), await stream.read(9));

		const large = () => db.executeAsync('SELECT zeroblob(30000000)', []);
		const unread = [await large(), await large(), await large()];
		await attempt(large);
		unread.forEach(([, stream]) => stream.drop());
		print((await all(query(1n))).rows);`, `
1000 {[integer(1000) text(1000)]} ok []
[{[integer(1) text(1)]} {[integer(2) text(2)]}] [{[integer(3) text(3)]} {[integer(4) text(4)]} {[integer(5) text(5)]}]
io(waiting statements and unread rows have more than 64 MiB; read or drop the streams of rows)
[{[integer(1) text(1)]}]`,
	}, sqlScript{"tasks", mayWrite, `
		const open = () => sqlite3.Connection.open('default');
		open().execute('CREATE TABLE t (n); INSERT INTO t VALUES (0)', []);
		await Promise.all(Array.from({ length: 10 }, async () => { // they wait for each other's locks
			const db = open();
			for (const sql of ['BEGIN IMMEDIATE', 'UPDATE t SET n = n + 1', 'COMMIT']) await all(db.executeAsync(sql, []));
		}));
		const db = open(), slow = db.executeAsync('` + endless + `', []), next = db.executeAsync('SELECT n FROM t', []);
		print((await all(open().executeAsync('SELECT 1', []))).rows);
		slow.cancel();
		await slow.catch(() => print('canceled'));
		print((await all(next)).rows);`, `
[{[integer(1)]}]
canceled
[{[integer(10)]}]`,
	})
}

func TestStoppingAComponentEndsItsStatement(t *testing.T) {
	e, services := newEngine(t), withSQL(sqltest.Open(t))
	m := compile(t, e, guest.AsyncQuickJS(t, "testdata/sql/spin/eval"))
	for _, method := range []string{"execute", "executeAsync"} {
		var out buffer
		code := `const db = sqlite3.Connection.open('default'); print('begun'); await db.` + method + `('` + endless + `', [])`
		i, err := e.Instantiate(t.Context(), m, Spec{
			Args: []string{"guest", code}, Stdout: &out, MemoryLimit: 64 * mib, Session: services.session(t, "guest", mayWrite),
		})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan Exit)
		go func() { ended <- i.Run(ctx) }()
		await(t, "the guest has begun", func() bool { return out.String() != "" })
		stop()
		if exit := <-ended; !exit.Interrupted {
			t.Errorf("%s: %+v\n%s", method, exit, out.String())
		}
	}
}
