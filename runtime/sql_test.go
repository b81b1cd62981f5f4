//go:build all

//test:norace

package runtime

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

const (
	mayWrite = "sql=sql:read,sql:write"
	endless  = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n"
)

// withSQL returns engines whose provider sql has these databases.
func withSQL(databases capability.SQL) *engines {
	e := newEngines()
	e.databases = map[string]capability.SQL{"sql": databases}
	return e
}

func TestSQLClientsAgree(t *testing.T) {
	const want = `inserted 1 -5000000000
rejected true 1555 true
columns id r s b n
row -5000000000 1.5 'größe' 3B null
row 2 0.25 '' 0B 3
endless true
denied the grant of capability "sql" lacks permission sql:database:other
`
	e, services := newEngine(t), withSQL(sqltest.Open(t))
	for language, path := range map[string]string{
		"C":              guest.C(t, "testdata/sql/c/main.c"),
		"Rust":           guest.Rust(t, "testdata/sql/rust/main.rs"),
		"AssemblyScript": guest.AssemblyScript(t, "testdata/sql/as/main.ts"),
	} {
		exit, out := run(t, e, compile(t, e, path), Spec{Session: services.session(t, language, mayWrite)})
		if exit != (Exit{HasCode: true}) || out != want {
			t.Errorf("%s: %+v\n%s\nwant\n%s", language, exit, out, want)
		}
	}
}

func TestSQLImportsRejectBadArgumentsAndKeepTheTransaction(t *testing.T) {
	c := newCallee(t, newEngine(t), withSQL(sqltest.Open(t)).session(t, "guest", mayWrite))
	if c.call("sql_run", 1, "sql", "", "BEGIN", "", "", 0, 0) < 0 {
		t.Fatal(c.result())
	}
	for want, args := range map[string][]any{
		"not UTF-8":           {1, "sql", "", "SELECT '\xff'", "", "", 0, 0},
		"cut off":             {1, "sql", "", "SELECT ?", "\x03\xff\xff\xff\xff", "", 0, 0},
		"unknown kind":        {1, "sql", "", "SELECT ?", "\x09", "", 0, 0},
		"not a list":          {1, "sql", "", "SELECT :a", "\x00", "a", 0, 0},
		"1 values have 2":     {1, "sql", "", "SELECT :a", "\x00", string(list("a", "b")), 0, 0},
		"unknown flags":       {1, "sql", "", "SELECT 1", "", "", 2, 0},
		"timeout":             {1, "sql", "", "SELECT 1", "", "", 0, -1},
		"invalid database":    {2, "sql", "../x", "SELECT 1", "", "", 0, 0},
		"another database":    {1, "sql", "guest", "SELECT 1", "", "", 0, 0},
		"outside the guest's": {1, "sql", "", "SELECT 1", 1 << 20, 1, "", 0, 0},
	} {
		c.want(int64(capability.InvalidRequest), "sql_run", args...)
		c.want(1, "sql_in_transaction", 1)
		if message := c.result(); !strings.Contains(message, want) {
			t.Errorf("the error is %q, want %q", message, want)
		}
		c.want(0, "sql_error_code")
	}
	c.want(0, "sql_close", 1)
	c.want(0, "sql_in_transaction", 1)
}

// scenarios runs those of testdata/sql/go.
type scenarios struct {
	tb       testing.TB
	pool     *Pool
	spec     Spec
	services *engines
	out      *strings.Builder
}

func newScenarios(tb testing.TB, databases capability.SQL, reuse bool) *scenarios {
	tb.Helper()
	return scenariosOf(tb, guest.Go(tb, "testdata/sql/go", "-buildmode=c-shared"), databases, reuse)
}

// releasedScenarios builds the scenarios with the SDK of release bf415049.
func releasedScenarios(tb testing.TB, databases capability.SQL) *scenarios {
	tb.Helper()
	dir := tb.TempDir()
	const extract = `git -C .. archive -o "$1/sdk.tar" bf415049 go.mod sdk/go && tar -x -C "$1" -f "$1/sdk.tar" &&
		cp -r testdata/sql/go "$1/released"`
	if out, err := exec.Command("sh", "-c", extract, "sh", dir).CombinedOutput(); err != nil {
		tb.Fatalf("get the released SDK, which needs a clone with its history: %v\n%s", err, out)
	}
	return scenariosOf(tb, guest.Go(tb, filepath.Join(dir, "released"), "-buildmode=c-shared", "-tags=released"), databases, false)
}

func scenariosOf(tb testing.TB, module string, databases capability.SQL, reuse bool) *scenarios {
	tb.Helper()
	s, e := &scenarios{tb: tb, services: withSQL(databases), out: &strings.Builder{}}, newEngine(tb)
	s.spec = Spec{MemoryLimit: 64 * mib, Stdout: s.out, Stderr: s.out, Reuse: reuse}
	s.pool = newPool(tb, e, compile(tb, e, module), s.spec)
	return s
}

// want runs a scenario as an instance with a name, and checks what it prints.
func (s *scenarios) want(name, grant, path, want string) {
	s.tb.Helper()
	s.out.Reset()
	s.spec.Session = s.services.session(s.tb, name, grant)
	defer s.spec.Session.Close()
	exit, _, err := request(s.tb.Context(), s.pool, s.spec, path)
	if got := strings.TrimSpace(s.out.String()); err != nil || exit != (Exit{HasCode: true}) || got != strings.TrimSpace(want) {
		s.tb.Errorf("%s: %v, %+v\n%s\nwant%s", path, err, exit, got, want)
	}
}

//nolint:dupword // this is output
func TestGoDriverWithSQLite(t *testing.T) {
	s := newScenarios(t, sqltest.Open(t), false)
	if why := s.pool.WhyNew(); why != "" {
		t.Errorf("guests that call sql.Open when they start aren't restored: %s", why)
	}
	s.want("types", mayWrite, "/types", `
inserted 1 3
inserted 1 4
inserted 1 5
id:INTEGER:int64 r:REAL:interface {} s:TEXT:interface {} b:BLOB:interface {} ok:BOOLEAN:interface {} `+
		`at:DATETIME:interface {} day:DATE:interface {} 
[1 <nil> <nil> <nil> <nil> 2024-02-29 10:00:00 +0000 UTC 2024-02-29 00:00:00 +0000 UTC]
[2 <nil> <nil> <nil> <nil> soon <nil>]
[3 0.5 a0ü <nil> false 2025-01-02 02:04:05.0000006 +0000 UTC <nil>]
[4 0.5 a0ü [] false 2025-01-02 02:04:05.0000006 +0000 UTC <nil>]
[5 0.5 a0ü [0 255] true 2025-01-02 02:04:05.0000006 +0000 UTC <nil>]
1
sql: no rows in result set
1048577`)
	s.want("errors", mayWrite+",sql:database:shared", "/errors", `
twice -1 1555 true true
syntax -1 1
endless true
the grant of capability "sql" lacks permission sql:database:other
this instance has no grant of capability "nothing"
sql.Open needs the id of a provider, such as "sql" or "sql/DATABASE"; the provider has the address of the database
<nil>
still 1`)
	s.want("transactions", mayWrite, "/transactions", `
isolated 1 0
refused -1 -1 1555
committed <nil> 1
rolled back <nil> 1
deferred -1 787 1
ended -1 1555 -7 -7 1
read-only -3 <nil> 1
canceled 1 true`)
	s.want("goroutines", mayWrite, "/goroutines", "55\ncontext deadline exceeded <nil>")
	s.want("reader", "sql=sql:read", "/reader", "1 -3 <nil>")
}

// The SDK of release bf415049 writes times with a T, which sorts after the space of SQLite's own.
func TestTimesOfReleasedAndCurrentGuestsCompare(t *testing.T) {
	databases := sqltest.Open(t)
	old, current := releasedScenarios(t, databases), newScenarios(t, databases, false)
	const mayRead = "sql=sql:read"

	// An app is rebuilt, both versions run during its release, and it is rolled back.
	old.want("earlier", mayWrite, "/add?10", "")
	old.want("earlier", mayWrite, "/add?12", "")
	current.want("earlier", mayRead, "/since?11", "12")
	current.want("earlier", mayWrite, "/add?11", "")
	old.want("earlier", mayWrite, "/add?14", "")
	current.want("earlier", mayWrite, "/add?13", "")
	for _, s := range []*scenarios{old, current} {
		s.want("earlier", mayRead, "/since?11", "11 12 13 14")
		s.want("earlier", mayRead, "/since?14", "14")
	}
	current.want("earlier", mayWrite, "/convert", "5 <nil>")
	current.want("earlier", mayWrite, "/add?15", "")
	current.want("earlier", mayRead, "/since?13", "13 14 15")
	old.want("earlier", mayRead, "/first", "2025-03-01T10:00:00.000005Z")

	// An old guest comes to a database that began without it.
	current.want("later", mayWrite, "/add?9", "")
	old.want("later", mayRead, "/first", "2025-03-01T09:00:00.000005Z")
	old.want("later", mayWrite, "/add?10", "")
	old.want("later", mayWrite, "/add?12", "")
	old.want("later", mayRead, "/since?11", "12")
	current.want("later", mayRead, "/since?11", "-1")
	current.want("later", mayWrite, "/add?11", "-1")
	current.want("later", mayWrite, "/convert", "2 <nil>")
	current.want("later", mayRead, "/since?11", "12")
}

// Otherwise, the rest of the transaction would be committed without its beginning.
func TestTransactionOfAReusedGuestEndsWithItsRequest(t *testing.T) {
	s := newScenarios(t, sqltest.Open(t), true)
	s.want("guest", mayWrite, "/leave", "")
	s.want("guest", mayWrite, "/continue", "-7 -7 10")
}

func TestSettingsLastAsLongAsTheGuestKnowsItsConnection(t *testing.T) {
	databases := sqltest.Open(t)
	reused, fresh := newScenarios(t, databases, true), newScenarios(t, databases, false)
	reused.want("guest", mayWrite, "/setting?5", "-2000")
	fresh.want("guest", mayWrite, "/setting?6", "-2000")
	fresh.want("guest", mayWrite, "/setting?7", "-2000")
	reused.want("guest", mayWrite, "/setting?8", "5")
}

// costly is a database whose statements report an hour of CPU time for each millisecond.
type costly struct {
	capability.SQL
	capability.SQLConn
}

func (c costly) Connect(name string, own bool) capability.SQLConn {
	return costly{SQLConn: c.SQL.Connect(name, own)}
}

func (c costly) Run(ctx context.Context, s capability.Statement) (capability.Result, error) {
	r, err := c.SQLConn.Run(ctx, s)
	r.Computed *= 3_600_000 // an hour for each millisecond
	return r, err
}

//test:native
func TestStatementsCountAsTheTimeOfTheirGuest(t *testing.T) {
	s := newScenarios(t, costly{SQL: sqltest.Open(t)}, false)
	s.want("guest", mayWrite, "/setting?1", "-2000")
	s.spec.Session = s.services.session(t, "guest", mayWrite)
	s.spec.Request, s.spec.Response = httptest.NewRequest(http.MethodGet, "/setting?1", http.NoBody), httptest.NewRecorder()
	i := s.pool.Reuse(t.Context(), s.spec)
	if i == nil {
		t.Fatal("the pool has no guest")
	}
	i.Run(t.Context())
	if used := i.Usage().CPU; used < time.Second {
		t.Errorf("the guest has used %s", used)
	}
}

func TestGuestbookInGo(t *testing.T) {
	e := newEngine(t)
	testGuestbook(t, e, compile(t, e, guest.Go(t, examples+"guestbook/go", "-buildmode=c-shared")))
}

func testGuestbook(t *testing.T, e *Engine, m *Module) {
	t.Helper()
	services := withSQL(sqltest.Open(t))
	for _, c := range []struct {
		grant, method, body string
		status              int
		want                string
	}{
		{mayWrite, http.MethodGet, "", 200, `[]`},
		{mayWrite, http.MethodPost, "Grüße", 201, `{"id":1}`},
		{mayWrite, http.MethodPost, "'); DROP TABLE entries; --", 201, `{"id":2}`},
		{mayWrite, http.MethodGet, "", 200, `[{"id":2,"text":"'); DROP TABLE entries; --"},{"id":1,"text":"Grüße"}]`},
		{"kv=kv:read", http.MethodGet, "", 500, ""},
	} {
		session := services.session(t, "guestbook", c.grant)
		status, got := ask(t, e, m, Spec{Session: session}, c.method, "/guestbook", c.body)
		session.Close()
		if status != c.status || c.want != "" && sorted([]byte(got)) != sorted([]byte(c.want)) {
			t.Errorf("%s %s: status %d, %s", c.method, c.body, status, got)
		}
	}
}

// The programs in JavaScript and Python in docs/reference/sql-drivers.md are parts of the example.
func TestDocumentedSQLIsInTheExample(t *testing.T) {
	for language, file := range map[string]string{"js": "js/guestbook.js", "python": "py/app.py"} {
		_, shown, found := strings.Cut(readFile(t, "../docs/reference/sql-drivers.md"), "```"+language+"\n")
		if shown, _, _ = strings.Cut(shown, "```"); !found || !strings.Contains(readFile(t, examples+"guestbook/"+file), shown) {
			t.Errorf("%s doesn't contain this:\n%s", file, shown)
		}
	}
}
