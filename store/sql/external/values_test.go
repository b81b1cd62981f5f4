//go:build all

package external

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

var noon = time.Date(2026, 3, 4, 13, 0, 0, 250_000_000, time.FixedZone("", 3600))

// stored describes a value that is written to a column and read again.
type stored struct {
	column     string
	arg        any
	name, want string
}

func (g guest) stores(tests []stored) {
	g.r.Helper()
	for _, test := range tests {
		g.must("CREATE TEMPORARY TABLE one (v " + test.column + ")")
		g.must("INSERT INTO one VALUES (?)", test.arg)
		// Both servers have one protocol for statements with arguments, and one for the others.
		for _, r := range []capability.Result{g.must("SELECT v FROM one"), g.must("SELECT v FROM one WHERE 1 = ?", 1)} {
			if got := shown(r.Rows); got != test.want || r.Columns[0] != (capability.Column{Name: "v", Type: test.name}) {
				g.r.Errorf("%v as %s: got %s of %v, want %s of %s", test.arg, test.column, got, r.Columns, test.want, test.name)
			}
		}
		g.must("DROP TABLE one")
	}
}

func TestValuesOfPostgres(t *testing.T) {
	r := newRig(t, capability.Postgres)
	g := r.guest(r.provider())
	g.must("CREATE TYPE pg_temp.mood AS ENUM ('glad'); SET timezone = 'Asia/Kolkata'")
	const uuid = "30313233-3435-3637-3839-616263646566"
	g.stores([]stored{
		{"int", nil, "int4", "null"},
		{"smallint", "7", "int2", "7"},
		{"int", 1e6, "int4", "1000000"},
		{"bigint", math.MinInt64, "int8", "-9223372036854775808"},
		{"real", 0.1, "float4", "real(0.1)"},
		{"float8", 1e-300, "float8", "real(1e-300)"},
		{"float8", math.Inf(-1), "float8", "real(-Inf)"},
		{"float8", math.NaN(), "float8", "real(NaN)"},
		{"numeric", "12345678901234567890.10", "numeric", "'12345678901234567890.10'"},
		{"bool", true, "bool", "true"},
		{"bool", 0, "bool", "false"},
		{"text", "", "text", "''"},
		{"varchar(9)", "'); ü😀", "varchar", "''); ü😀'"},
		{"bytea", []byte{0, 255, '\\'}, "bytea", "x'00ff5c'"},
		{"bytea", []byte{}, "bytea", "x''"},
		{"jsonb", []byte(`{"a":1}`), "jsonb", `'{"a": 1}'`},
		{"uuid", uuid, "uuid", "'" + uuid + "'"},
		{"uuid", []byte("0123456789abcdef"), "uuid", "'" + uuid + "'"},
		{"text[]", `{a,"b c"}`, "_text", `'{a,"b c"}'`},
		{"pg_temp.mood", "glad", "mood", "'glad'"},
		{"timestamptz", noon, "timestamptz", "time(2026-03-04T12:00:00.25Z)"},
		{"timestamptz", "1800-01-01 00:00Z", "timestamptz", "time(1800-01-01T00:00:00Z)"},
		{"timestamp", noon.UTC(), "timestamp", "time(2026-03-04T12:00:00.25Z)"},
		{"timestamp", "infinity", "timestamp", "'infinity'"},
		{"date", noon, "date", "time(2026-03-04T00:00:00Z)"},
		{"date", "0044-03-15 BC", "date", "'0044-03-15 BC'"},
		{"interval", "1 day", "interval", "'1 day'"},
	})
}

func TestValuesOfMySQL(t *testing.T) {
	r := newRig(t, capability.MySQL)
	r.guest(r.provider()).stores([]stored{
		{"int", nil, "INT", "null"},
		{"smallint", "7", "SMALLINT", "7"},
		{"bigint", math.MinInt64, "BIGINT", "-9223372036854775808"},
		{"bigint unsigned", "18446744073709551615", "UNSIGNED BIGINT", "'18446744073709551615'"},
		{"bool", true, "TINYINT", "1"},
		{"float", 0.1, "FLOAT", "real(0.1)"},
		{"double", 1e-300, "DOUBLE", "real(1e-300)"},
		{"decimal(30,2)", "12345678901234567890.10", "DECIMAL", "'12345678901234567890.10'"},
		{"text", "", "TEXT", "''"},
		{"varchar(9)", "'); ü😀", "VARCHAR", "''); ü😀'"},
		{"blob", []byte{0, 255, '\\'}, "BLOB", "x'00ff5c'"},
		{"varbinary(3)", []byte{}, "VARBINARY", "x''"},
		{"enum('glad')", "glad", "ENUM", "'glad'"},
		{"datetime(6)", noon, "DATETIME", "time(2026-03-04T12:00:00.25Z)"},
		{"timestamp(3)", noon, "TIMESTAMP", "time(2026-03-04T12:00:00.25Z)"},
		{"date", "2026-03-04", "DATE", "time(2026-03-04T00:00:00Z)"},
		{"date", "0000-00-00", "DATE", "'0000-00-00'"},
		{"time", "30:00:01", "TIME", "'30:00:01'"},
	})
}

func TestResultsCountChanges(t *testing.T) {
	onBoth(t, func(r rig) {
		g := r.guest(r.provider())
		for _, test := range []struct {
			text    string
			args    []any
			changes int64
		}{
			{"INSERT INTO t (v) VALUES ('a')", nil, 1},
			{"INSERT INTO t (v) VALUES (?), (?)", []any{"b", "c"}, 2},
			{"SELECT * FROM t", nil, 0},
			{"UPDATE t SET v = 'x' WHERE id > ?", []any{1}, 2},
			{"DELETE FROM t RETURNING id, v", nil, 3},
			{"DELETE FROM t", nil, 0},
		} {
			if got := g.must(test.text, test.args...); got.Changes != test.changes {
				r.Errorf("%s: %d changes, want %d", test.text, got.Changes, test.changes)
			}
		}
		if id := g.must("INSERT INTO t (v) VALUES (?)", "d").LastInsertID; r.Scheme == "mysql" && id != 4 {
			r.Errorf("the id is %d", id)
		}
		if empty := g.must("SELECT id, v FROM t WHERE id < 0"); len(empty.Columns) != 2 || len(empty.Rows) != 0 {
			r.Errorf("no rows: %+v", empty)
		}
	})
}

func TestTheLastRowsAreReturned(t *testing.T) {
	onBoth(t, func(r rig) {
		g := r.guest(r.provider())
		g.gets("2 3", r.pick("SELECT 1; SELECT 2, 3", "BEGIN NOT ATOMIC SELECT 1; SELECT 2, 3; END"))
		if r.Scheme == "postgres" {
			g.gets("", "SELECT 1; INSERT INTO t (v) VALUES ('a')")
			g.gets("'1\ta\n'", "COPY t TO STDOUT")
			g.fails(capability.InvalidRequest, "use INSERT", "COPY t FROM STDIN")
		} else {
			g.fails(capability.InvalidRequest, "syntax", "SELECT 1; SELECT 2")
		}
		g.gets("1", "SELECT 1;")
	})
}

func TestRejectedStatementsHaveTheServersCode(t *testing.T) {
	onBoth(t, func(r rig) {
		g := r.guest(r.provider())
		g.must("INSERT INTO t VALUES (1, 'a')")
		_, err := g.run("INSERT INTO t VALUES (?, 'a')", 1)
		r.isError(err, capability.InvalidRequest, r.pick("Key (id)=(1) already exists", "Duplicate entry"), "a duplicate")
		if got := capability.FromError(err).Code; got != r.pick("23505", "1062") {
			r.Errorf("the code is %q", got)
		}
		g.fails(capability.InvalidRequest, "parameters", "SELECT ?", 1, 2)
		g.fails(capability.InvalidRequest, "syntax", "SELEC ?", []byte{1})
		named := g.statement("SELECT :a", 1)
		named.Names = []string{"a"}
		_, err = g.Run(r.Context(), named)
		r.isError(err, capability.InvalidRequest, "no named parameters", "a name")
		g.gets("1", "SELECT 1")
	})
}

func TestResultsAreBounded(t *testing.T) {
	onBoth(t, func(r rig) {
		g := r.guest(r.provider())
		id := g.id()
		g.fails(capability.Exhausted, "LIMIT", r.pick(
			"SELECT repeat('x', 100000), generate_series(1, 1000000000)", "SELECT REPEAT('x', 100000) FROM seq_1_to_1000000000"))
		if g.id() != id {
			r.Error("the connection was lost")
		}
		g.fails(capability.Exhausted, "LIMIT", "SELECT repeat('x', 70000000)")
		large := strings.Repeat("x", capability.MaxArguments-5)
		if got := g.must("SELECT concat(?"+r.pick("::text", "")+", '')", large); len(got.Rows) != capability.MaxArguments {
			r.Errorf("got %d bytes", len(got.Rows))
		}
	})
}
