//go:build all

package external

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqlserver"
)

// shared starts each server once for all tests. They run one after the other.
type shared struct{ cleanups []func() }

var (
	all           shared
	sharedServers = map[capability.Dialect]func() *sqlserver.Server{
		capability.Postgres: sync.OnceValue(func() *sqlserver.Server { return sqlserver.Postgres(&all) }),
		capability.MySQL:    sync.OnceValue(func() *sqlserver.Server { return sqlserver.MariaDB(&all) }),
	}
)

func (*shared) Helper()                           {}
func (*shared) Fatal(args ...any)                 { panic(fmt.Sprint(args...)) }
func (*shared) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
func (s *shared) Cleanup(f func())                { s.cleanups = append(s.cleanups, f) }

func TestMain(m *testing.M) {
	code := m.Run()
	for _, f := range all.cleanups {
		f()
	}
	os.Exit(code)
}

// rig is a real server with an empty table t (id, v).
type rig struct {
	*testing.T
	*sqlserver.Server
}

func newRig(t *testing.T, dialect capability.Dialect) rig {
	t.Helper()
	r := rig{t, sharedServers[dialect]()}
	c := r.guest(r.open(r.URL(sqlserver.Database)))
	c.must("DROP TABLE IF EXISTS t CASCADE")
	c.must("CREATE TABLE t (id " + r.pick("serial", "int AUTO_INCREMENT") + " PRIMARY KEY, v text)")
	c.Close()
	return r
}

func onBoth(t *testing.T, test func(r rig)) {
	t.Helper()
	for _, dialect := range []capability.Dialect{capability.Postgres, capability.MySQL} {
		t.Run(string(dialect), func(t *testing.T) { test(newRig(t, dialect)) })
	}
}

func (r rig) pick(postgres, mysql string) string {
	if r.Scheme == "postgres" {
		return postgres
	}
	return mysql
}

// open returns a provider. Settings are pairs of key and value.
func (r rig) open(url string, settings ...string) *Server {
	r.Helper()
	config := map[string]string{capability.ConfigBackend: url, capability.ConfigTimeout: "1m"}
	for pair := range slices.Chunk(settings, 2) {
		config[pair[0]] = pair[1]
	}
	parsed, err := capability.ReadSettings(capability.TypeSQL, config)
	if err != nil {
		r.Fatal(err)
	}
	s, err := New(parsed)
	if err != nil {
		r.Fatal(err)
	}
	r.Cleanup(func() {
		if s.life.Err() == nil {
			s.Close()
		}
	})
	return s
}

func (r rig) provider(settings ...string) *Server {
	r.Helper()
	return r.open(r.URL(sqlserver.Database), settings...)
}

// running waits until the server runs a statement with a mark in its text, or until it doesn't.
func (r rig) running(mark string, want bool) {
	r.Helper()
	query := r.pick(
		"SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND state = 'active' AND query LIKE '%"+mark+"%'",
		"SELECT count(*) FROM information_schema.processlist WHERE user = 'app' AND info LIKE '%"+mark+"%'")
	r.until(fmt.Sprintf("%s runs: %t", mark, want), func() bool { return (r.Admin(query) != "0") == want })
}

func (r rig) until(what string, met func() bool) {
	r.Helper()
	for deadline := time.Now().Add(time.Minute); !met(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			r.Fatalf("never happened: %s", what)
		}
	}
}

// guest is a connection to the own database.
type guest struct {
	capability.SQLConn

	r        rig
	readOnly bool
}

func (r rig) guest(s *Server) guest { return guest{SQLConn: s.Connect("guest", true), r: r} }

func (r rig) reader(s *Server) guest {
	g := r.guest(s)
	g.readOnly = true
	return g
}

// statement replaces each ? for PostgreSQL.
func (g guest) statement(text string, args ...any) capability.Statement {
	st := capability.Statement{Text: text, ReadOnly: g.readOnly}
	for n, arg := range args {
		st.Text = strings.Replace(st.Text, "?", g.r.pick("$"+strconv.Itoa(n+1), "?"), 1)
		var v capability.Value
		switch arg := arg.(type) {
		case int:
			v = capability.Value{Kind: capability.Integer, Int: int64(arg)}
		case float64:
			v = capability.Value{Kind: capability.Real, Float: arg}
		case string:
			v = capability.Value{Kind: capability.Text, Bytes: []byte(arg)}
		case []byte:
			v = capability.Value{Kind: capability.Blob, Bytes: arg}
		case bool:
			v = capability.Value{Kind: capability.Boolean, Int: map[bool]int64{true: 1}[arg]}
		case time.Time:
			v = capability.Value{Kind: capability.Time, Bytes: []byte(arg.Format(time.RFC3339Nano))}
		}
		st.Args = st.Args.Append(v)
	}
	return st
}

func (g guest) run(text string, args ...any) (capability.Result, error) {
	return g.Run(g.r.Context(), g.statement(text, args...))
}

func (g guest) must(text string, args ...any) capability.Result {
	g.r.Helper()
	r, err := g.run(text, args...)
	if err != nil {
		g.r.Fatalf("%s: %v", text, err)
	}
	return r
}

// gets checks the rows of a statement, as [shown] writes them.
func (g guest) gets(want, text string, args ...any) {
	g.r.Helper()
	if got := shown(g.must(text, args...).Rows); got != want {
		g.r.Errorf("%s: got %s, want %s", text, got, want)
	}
}

// fails checks the status of a statement and a part of its message.
func (g guest) fails(status capability.Status, part, text string, args ...any) capability.Result {
	g.r.Helper()
	r, err := g.run(text, args...)
	g.r.isError(err, status, part, text)
	return r
}

func (r rig) isError(err error, status capability.Status, part, what string) {
	r.Helper()
	e := capability.FromError(err)
	if e == nil || e.Status != status || !strings.Contains(e.Message, part) || strings.Contains(e.Message, sqlserver.Password) {
		r.Errorf("%.200s: got %#v, want %s with %q", what, e, status, part)
	}
}

// begin runs a statement in the background, and returns a function that waits for its error.
func (g guest) begin(ctx context.Context, text string) func() error {
	done := make(chan error, 1)
	go func() {
		_, err := g.Run(ctx, g.statement(text))
		done <- err
	}()
	return func() error { return <-done }
}

// id returns the server's number for the connection.
func (g guest) id() string {
	g.r.Helper()
	return shown(g.must(g.r.pick("SELECT pg_backend_pid()", "SELECT CONNECTION_ID()")).Rows)
}

func shown(values capability.Values) string {
	var all []string
	for v := range values.All() {
		all = append(all, map[capability.Kind]string{
			capability.Null: "null", capability.Integer: strconv.FormatInt(v.Int, 10), capability.Real: fmt.Sprintf("real(%v)", v.Float),
			capability.Text: "'" + string(v.Bytes) + "'", capability.Blob: fmt.Sprintf("x'%x'", v.Bytes),
			capability.Boolean: strconv.FormatBool(v.Int == 1), capability.Time: "time(" + string(v.Bytes) + ")",
		}[v.Kind])
	}
	return strings.Join(all, " ")
}
