//go:build all && !portable

//test:norace

package runtime

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/internal/sqlserver"
	"github.com/wasmatrix/wasmatrix/store/sql/external"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// serverOf returns a provider for a real server.
func serverOf(t *testing.T, s *sqlserver.Server) capability.SQL {
	t.Helper()
	settings, err := capability.ReadSettings(capability.TypeSQL,
		map[string]string{capability.ConfigBackend: s.URL(sqlserver.Database), capability.ConfigTimeout: "1m"})
	if err != nil {
		t.Fatal(err)
	}
	provider, err := external.New(settings)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { provider.Close() })
	return provider
}

func TestGuestsUsePostgreSQL(t *testing.T) {
	postgres := serverOf(t, sqlserver.Postgres(t))
	newScenarios(t, postgres, false).want("guest", mayWrite, "/server?postgres", `
1 0 -1 true "\x00\xff"
twice -1 23505
Read Committed 1 2 true <nil>
Repeatable Read 2 2 true <nil>
-1
committed false 3`)

	// Each value goes to the server, which shows how it has understood it, and comes back.
	const echo = `const echo = (db, type, value) => attempt(() => {
		const { columns, rows } = db.query('SELECT $1::' + type + ', ($1::' + type + ')::text', [value]);
		return [columns[0].dataType, ...rows[0]];
	});`
	runScripts(t, withSQL(postgres), sqlScript{"values", mayWrite, echo + `
		const db = postgres4.Connection.open('sql');
		for (const [type, ...value] of [
			['bool', 'boolean', true], ['int2', 'int8', -8], ['int4', 'int32', -32], ['int8', 'int64', 2n ** 62n],
			['float4', 'floating32', 0.25], ['float8', 'floating64', 1e-9], ['varchar', 'str', 'größe'], ['bytea', 'binary', [0, 255]],
			['int4', 'db-null'], ['date', 'date', [2024, 2, 29]], ['time', 'time', [23, 59, 58, 1000]],
			['timestamp', 'datetime', [2024, 2, 29, 1, 2, 3, 4000]], ['timestamptz', 'timestamp', 86400n],
			['uuid', 'uuid', '00000000-0000-0000-0000-00000000000a'], ['jsonb', 'jsonb', [91, 93]], ['numeric', 'decimal', '-1.50'],
			['int4range', 'range-int32', [[1, 'exclusive'], [5, 'inclusive']]], ['int8range', 'range-int64', [null, [5n, 'exclusive']]],
			['numrange', 'range-decimal', [['0.5', 'exclusive'], ['1', 'inclusive']]],
			['int4[]', 'array-int32', [1, null, -3]], ['int8[]', 'array-int64', []], ['numeric[]', 'array-decimal', ['1.5']],
			['text[]', 'array-str', ['NULL', null, '', 'a,"b"\\{', 'c']],
			['interval', 'interval', { micros: -360000000500000n, days: 3, months: -14 }],
			['interval', 'interval', { micros: 0n, days: 1, months: 0 }],
			['date', 'str', 'infinity'], ['int4range', 'str', 'empty'], ['int4[]', 'str', '{{1}}'], ['point', 'str', '(1,2)'],
			['int2', 'int32', 40000], ['time', 'time', [0, 0, 0, 2000000000]],
		]) await echo(db, type, v(...value));`, `
[boolean boolean(true) str(true)]
[int16 int16(-8) str(-8)]
[int32 int32(-32) str(-32)]
[int64 int64(4611686018427387904) str(4611686018427387904)]
[floating32 floating32(0.25) str(0.25)]
[floating64 floating64(1e-9) str(1e-09)]
[str str(größe) str(größe)]
[binary binary([0 255]) str(\x00ff)]
[int32 db-null db-null]
[date date([2024 2 29]) str(2024-02-29)]
[time time([23 59 58 1000]) str(23:59:58.000001)]
[datetime datetime([2024 2 29 1 2 3 4000]) str(2024-02-29 01:02:03.000004)]
[datetime datetime([1970 1 2 0 0 0 0]) str(1970-01-02 00:00:00+00)]
[uuid uuid(00000000-0000-0000-0000-00000000000a) str(00000000-0000-0000-0000-00000000000a)]
[jsonb jsonb([91 93]) str([])]
[decimal decimal(-1.50) str(-1.50)]
[range-int32 range-int32([[2 inclusive] [6 exclusive]]) str([2,6))]
[range-int64 range-int64([null [5 exclusive]]) str((,5))]
[range-decimal range-decimal([[0.5 exclusive] [1 inclusive]]) str((0.5,1])]
[array-int32 array-int32([1 null -3]) str({1,NULL,-3})]
[array-int64 array-int64([]) str({})]
[array-decimal array-decimal([1.5]) str({1.5})]
[array-str array-str([NULL null  a,"b"\{ c]) str({"NULL",NULL,"","a,\"b\"\\{",c})]
[interval interval({-360000000500000 3 -14}) str(-1 years -2 mons +3 days -100000:00:00.5)]
[interval interval({0 1 0}) str(1 day)]
[date unsupported([105 110 102 105 110 105 116 121]) str(infinity)]
[range-int32 unsupported([101 109 112 116 121]) str(empty)]
[array-int32 unsupported([123 123 49 125 125]) str({{1}})]
[other(point) unsupported([40 49 44 50 41]) str((1,2))]
query-failed(db-error({ERROR: value "40000" is out of range for type smallint (SQLSTATE 22003) ` +
		`ERROR 22003 value "40000" is out of range for type smallint null []}))
bad-parameter(a time has 2000000000 nanoseconds, which is a second or more)`,
	}, sqlScript{"versions", mayWrite, echo + `
		for (const version of [postgres2, postgres3]) {
			const db = version.Connection.open('sql');
			await echo(db, 'int4', v('int32', 1));
			await echo(db, 'date', v('str', '2024-02-29'));
			await echo(db, 'numeric', v('str', '1.50'));
			await echo(db, 'nothing2', v('str', ''));
		}`, `
[int32 int32(1) str(1)]
[str str(2024-02-29) str(2024-02-29)]
[str str(1.50) str(1.50)]
query-failed(ERROR: type "nothing2" does not exist (SQLSTATE 42704))
[int32 int32(1) str(1)]
[date date([2024 2 29]) str(2024-02-29)]
[str str(1.50) str(1.50)]
query-failed(ERROR: type "nothing2" does not exist (SQLSTATE 42704))`,
	}, sqlScript{"asynchronous", mayWrite, `
		const builder = new postgres4.ConnectionBuilder('sql'), db = await builder.buildAsync();
		await attempt(() => builder.setCaRoot(''));
		db.execute('CREATE TABLE n (i int)', []);
		print(await db.executeAsync('INSERT INTO n VALUES (1), (2), (3)', []), db.execute('DELETE FROM n WHERE i = 2', []));
		print(await all(db.queryAsync('SELECT i FROM n WHERE i > $1 ORDER BY i', [v('int32', 0)])));`, `
other(the provider checks the server's certificate; start it with --set ca=@FILE, and don't call set-ca-root)
3 1
{[{i int32}] [[int32(1)] [int32(3)]] ok}`,
	})
}

//
//nolint:dupword // this is output
//test:large
func TestLargeGuestsUseMySQL(t *testing.T) {
	onlyLarge(t)
	mysql := serverOf(t, sqlserver.MariaDB(t))
	newScenarios(t, mysql, false).want("guest", mayWrite, "/server?mysql", `
1 7 <nil> true "\x00\xff"
twice -1 1062
Read Committed 1 2 true <nil>
Repeatable Read 2 2 true <nil>
-1
committed true 2`)
	runScripts(t, withSQL(mysql), sqlScript{"values", mayWrite, `
		const db = mysql2.Connection.open('sql');
		db.execute('CREATE TABLE v (a BOOL, b SMALLINT UNSIGNED, c BIGINT UNSIGNED, d FLOAT, e TEXT, f BLOB, g DECIMAL(3, 2), ' +
			'h DATE, i DATETIME(3), j INT)', []);
		db.execute('INSERT INTO v VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)', [
			v('boolean', true), v('uint16', 65535), v('uint64', 2n ** 64n - 1n), v('floating32', 0.25), v('str', 'größe'),
			v('binary', [0, 255]), v('str', '1.5'), v('str', '2024-02-29'), v('str', '2024-02-29 01:02:03.5'), v('db-null')]);
		const { columns, rows } = db.query('SELECT * FROM v', []);
		print(columns.map((c) => c.dataType));
		print(rows);
		const other = await mysql3.Connection.open('sql');
		await other.execute('UPDATE v SET j = ?', [v('int8', -1)]);
		print(await all(other.query('SELECT c, j FROM v WHERE a = ?', [v('uint8', 1)])));
		await attempt(() => other.query('SELECT * FROM nothing2', []));`, `
[int8 uint16 uint64 floating32 str binary str str str int32]
[[int8(1) uint16(65535) uint64(18446744073709551615) floating32(0.25) str(größe) binary([0 255]) ` +
		`str(1.50) str(2024-02-29) str(2024-02-29 01:02:03.5) db-null]]
{[{c uint64} {j int32}] [[uint64(18446744073709551615) int32(-1)]] ok}
query-failed(Error 1146 (42S02): Table 'shop.nothing2' doesn't exist)`,
	})
}

//
//nolint:dupword // this is output
//test:large
func TestLargeLibrariesUseTheGoDriver(t *testing.T) {
	onlyLarge(t)
	const want = `goose 2 0 2
sqlc 1 Ada 1900 false false
sqlc 2
goose applied true pending
gorm [{1 1 A true} {2 1 C false}] true true
gorm map[id:1 read:1 shelf_id:1 title:A] record not found
`
	e := newEngine(t)
	spec := Spec{MemoryLimit: 256 * mib, Session: withSQL(sqltest.Open(t)).session(t, "guest", mayWrite)}
	m := compile(t, e, guest.Go(t, "testdata/sql/libraries"))
	if exit, out := run(t, e, m, spec); exit != (Exit{HasCode: true}) || out != want {
		t.Errorf("%+v\n%s\nwant\n%s", exit, out, want)
	}
}

// goose runs each migration in a transaction, which the driver gave up after the first DDL
// statement.
//
//test:large
func TestLargeGooseMigratesMySQL(t *testing.T) {
	onlyLarge(t)
	const want = "up 2 2 <nil>\ndown 1 0 <nil>\nup 2 2 partial migration error (type:sql,version:3): " +
		"Error 1051 (42S02): Unknown table 'shop.missing'; " +
		"MySQL commits before DDL and similar statements, so the earlier statements of the transaction may be committed\n"
	e := newEngine(t)
	spec := Spec{MemoryLimit: 256 * mib, Session: withSQL(serverOf(t, sqlserver.MariaDB(t))).session(t, "guest", mayWrite)}
	m := compile(t, e, guest.Go(t, "testdata/sql/libraries/mysql"))
	if exit, out := run(t, e, m, spec); exit != (Exit{HasCode: true}) || out != want {
		t.Errorf("%+v\n%s\nwant\n%s", exit, out, want)
	}
}

//
//nolint:dupword // this is output
//test:large
func TestLargeSDKsOfSpinUseDatabases(t *testing.T) {
	onlyLarge(t)
	e, services := newEngine(t), withSQL(sqltest.Open(t))
	services.databases["sql2"], services.databases["sql22"] = serverOf(t, sqlserver.Postgres(t)), serverOf(t, sqlserver.MariaDB(t))
	answers := func(t *testing.T, path, want string) {
		t.Helper()
		spec := Spec{Session: services.session(t, "guest", "sql=sql:read", "sql2=sql:read", "sql22=sql:read")}
		if status, got := ask(t, e, compile(t, e, path), spec, http.MethodGet, "/", ""); status != 200 || got != want {
			t.Errorf("status %d, %q", status, got)
		}
	}
	t.Run("Rust", func(t *testing.T) {
		shell(t, "testdata/sql/spin/rust", `rustup target add wasm32-wasip2; cargo build --locked --target wasm32-wasip2`)
		answers(t, "testdata/sql/spin/rust/target/wasm32-wasip2/debug/spin.wasm", `Some(2) Some([Some(1), Some(2), None]) Some("ab")`)
	})
	t.Run("JavaScript", func(t *testing.T) {
		dir := t.TempDir()
		shell(t, "testdata/sql/spin/js", `cp app.js world.wit "$0"; cd "$0"`+"\n"+prepareComponents(t)+`
			tar xzf "$(npm pack --silent @fermyon/spin-sdk@2.0.0)"
			cp world.wit package/bin/wit/{sqlite,postgres,mysql,rdbms-types}.wit examples/guestbook/wit
			sed -i -E 's/float(32|64)/f\1/' examples/guestbook/wit/*.wit # their names in today's WIT
			PATH=tools-js/node_modules/.bin:$PATH
			esbuild app.js --bundle --format=esm '--external:fermyon:*' --outfile=bundle.js
			jco componentize bundle.js --wit examples/guestbook/wit -n databases -o app.wasm`, dir)
		answers(t, filepath.Join(dir, "app.wasm"), "2 ab ab")
	})
	t.Run("Python", func(t *testing.T) {
		dir := t.TempDir()
		shell(t, "testdata/sql/spin/python", `cp app.py "$0"
			python3 -m venv "$0/tools"; source "$0/tools/bin/activate"
			pip install --quiet -r requirements.txt "$1"
			cp databases.wit "$0"/tools/lib/python*/site-packages/spin_sdk/wit/
			cd "$0"; componentize-py -w spin:up/databases@4.1.0 componentize app -o app.wasm`, dir, guest.PythonCompiler)
		answers(t, filepath.Join(dir, "app.wasm"), "2 ab ab")
	})
}

// The commands in docs/reference/sql-drivers.md build the example.
//
//test:large
func TestLargeGuestbooksAsComponents(t *testing.T) {
	onlyLarge(t)
	root, e, page := t.TempDir(), newEngine(t), readFile(t, "../docs/reference/sql-drivers.md")
	shell(t, "..", `cp -r examples "$0"; cd "$0"`+"\n"+prepareComponents(t), root)
	for _, title := range []string{"### JavaScript", "### Python"} {
		t.Run(title, func(t *testing.T) {
			shell(t, root, documentedCommands(t, page, title))
			testGuestbook(t, e, compile(t, e, filepath.Join(root, "guestbook.wasm")))
		})
	}
}

// prepareComponents returns the commands that install the tools for JavaScript, and the
// descriptions of WASI in examples/guestbook/wit.
func prepareComponents(t *testing.T) string {
	t.Helper()
	commands := documentedCommands(t, readFile(t, "../docs/reference/building-guests.md"), "## Components for HTTP")
	return strings.ReplaceAll(commands, "chat", "guestbook")
}
