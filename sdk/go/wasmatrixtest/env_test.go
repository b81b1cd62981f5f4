//go:build !wasip1

package wasmatrixtest

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmhttp"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmsql"
)

// db is opened before any test, as in a guest.
var db = must(sql.Open("wasmatrix", "sql"))

var (
	onlySQL      = Config{Grants: []string{"sql=sql:read,sql:write,sql:database:*"}}
	onlyKeys     = Config{Grants: []string{"kv=kv:read,kv:write,kv:delete"}}
	onlyMessages = Config{Grants: []string{"messaging=msg:publish,msg:subscribe"}}
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func failure(_ any, err error) error { return err }

type queryer interface {
	QueryRow(string, ...any) *sql.Row
}

// wantValue checks the only value of a query.
func wantValue(t *testing.T, q queryer, want, query string, args ...any) {
	t.Helper()
	var got any
	if err := q.QueryRow(query, args...).Scan(&got); err != nil || fmt.Sprint(got) != want {
		t.Errorf("%s: got %v and error %v, want %s", query, got, err, want)
	}
}

func wantError(t *testing.T, err, like error, text string) {
	t.Helper()
	if !errors.Is(err, like) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error like %q with %q", err, like, text)
	}
}

func TestEachParallelTestBeginsEmpty(t *testing.T) {
	t.Run("all", func(t *testing.T) {
		for _, name := range []string{"a", "b"} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				Start(t, Config{})
				must(db.Exec("CREATE TABLE t (at DATETIME); INSERT INTO t VALUES (?)", noon))
				wantValue(t, db, "sqlite", "SELECT format FROM wasmatrix_times")
				must(wasmatrix.KV("kv").Set("k", nil, wasmatrix.IfAbsent()))
				must(must(db.Begin()).Exec("DELETE FROM t")) // stays open
			})
		}
	})
	wantError(t, db.Ping(), wasmatrix.ErrUnavailable, "wasmatrixtest.Start")
}

func TestOnlyTheGuestIsLimitedToItsGrants(t *testing.T) {
	env := Start(t, Config{Name: "shop", Grants: []string{"sql=sql:read", "cache=kv:read", "messaging=msg:subscribe:jobs"}})
	must(env.DB("sql").Exec("CREATE TABLE t AS SELECT 7 AS n"))
	must(env.DB("sql/other").Exec("CREATE TABLE t (n)"))
	must(env.KV("cache").Bucket("shop").Set("k", []byte("v")))

	wantValue(t, db, "7", "SELECT n FROM t")
	if got := must(wasmatrix.KV("cache").Get("k")); string(got) != "v" {
		t.Errorf("the value is %q", got)
	}
	wantError(t, failure(db.Exec("DELETE FROM t")), wasmatrix.ErrPermissionDenied, "")
	wantError(t, open(t, "sql/other").Ping(), wasmatrix.ErrPermissionDenied, "sql:database:other")
	wantError(t, failure(wasmatrix.KV("cache").Set("k", nil)), wasmatrix.ErrPermissionDenied, "kv:write")
	wantError(t, failure(wasmatrix.KV("kv").Get("k")), wasmatrix.ErrUnknownGrant, `"kv"`)
	wantError(t, wasmatrix.Messaging("messaging").Publish("jobs", nil), wasmatrix.ErrPermissionDenied, "msg:publish:jobs")
	wantError(t, failure(wasmhttp.Client("http").Get("http://127.0.0.1/")), wasmatrix.ErrUnavailable, "work only in wasmatrix")
}

func open(t *testing.T, name string) *sql.DB {
	t.Helper()
	db := must(sql.Open("wasmatrix", name))
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func TestDatabaseBehavesAsInACluster(t *testing.T) {
	Start(t, onlySQL)
	must(db.Exec("CREATE TABLE t (id INTEGER PRIMARY KEY, parent REFERENCES t)"))
	r := must(db.Exec("INSERT INTO t VALUES (:id, NULL)", sql.Named("id", 5)))
	if id, rows := must(r.LastInsertId()), must(r.RowsAffected()); id != 5 || rows != 1 {
		t.Errorf("id %d, %d rows", id, rows)
	}
	if e, ok := errors.AsType[*wasmsql.Error](failure(db.Exec("INSERT INTO t VALUES (6, 9)"))); !ok || e.Code != "787" {
		t.Errorf("a missing parent gives %+v", e)
	}
	wantError(t, failure(db.Exec("ATTACH 'x' AS x")), wasmatrix.ErrInvalidRequest, "ATTACH")
	wantError(t, failure(db.Exec("SELECT '\xff'")), wasmatrix.ErrInvalidRequest, "not UTF-8")
	tx := must(db.BeginTx(t.Context(), &sql.TxOptions{ReadOnly: true}))
	wantError(t, errors.Join(failure(tx.Exec("DELETE FROM t")), tx.Rollback()), wasmatrix.ErrPermissionDenied, "")
	short, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n"
	wantError(t, failure(db.ExecContext(short, endless)), context.DeadlineExceeded, "")

	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			tx := must(db.Begin())
			must(tx.Exec("UPDATE t SET id = id + 1"))
			must(0, tx.Commit())
		})
	}
	all.Wait()
	wantValue(t, db, "13", "SELECT id FROM t")
}

func TestKeysBehaveAsInACluster(t *testing.T) {
	Start(t, onlyKeys)
	kv, value := wasmatrix.KV("kv"), []byte("1")
	revision := must(kv.Set("a", value))
	value[0] = '9'
	wantError(t, failure(kv.Set("a", nil, wasmatrix.IfRevision(revision+1))), wasmatrix.ErrConflict, "")
	wantError(t, failure(kv.Delete("a", wasmatrix.IfAbsent())), wasmatrix.ErrConflict, "")
	wantError(t, failure(kv.Set("b", make([]byte, 1<<20+1))), wasmatrix.ErrExhausted, "limit")
	wantError(t, failure(kv.Set("b", nil, wasmatrix.TTL(-time.Second))), wasmatrix.ErrInvalidRequest, "TTL -")
	wantError(t, failure(kv.Get("b")), wasmatrix.ErrNotFound, "")
	got := fmt.Sprintln(must(kv.Read("a")).Revision == revision, must(kv.Increment("a", 2)), must(kv.Increment("b", 1))) +
		fmt.Sprintln(kv.List("", "", 1)) + fmt.Sprintln(must(kv.Delete("a")), must(kv.Exists("a")), must(kv.Exists("b")))
	if want := "true 3 1\n[a] true <nil>\ntrue false true\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestWorkerTalksWithTheTestAndEndsWithIt(t *testing.T) {
	ended := make(chan error, 1)
	worker := func() error {
		bus := wasmatrix.Messaging("messaging")
		for job, err := range must(bus.Subscribe("jobs.*")).Messages() {
			if err != nil {
				return err
			}
			if err := job.Reply(must(bus.Request("upper", job.Data, time.Minute))); err != nil {
				return err
			}
		}
		return nil
	}
	t.Run("running", func(t *testing.T) {
		env := Start(t, onlyMessages)
		env.Answer("messaging", "upper", func(text []byte) []byte { return []byte(strings.ToUpper(string(text))) })
		bus := env.Messaging("messaging")
		copies := must(bus.Subscribe("jobs.*"))
		go func() { ended <- worker() }()
		env.AwaitSubscription("jobs.*")
		for range 10 { // a subscription that shared the jobs would get some of them alone
			if got := must(bus.Request("jobs.a", []byte("hi"), time.Minute)); string(got) != "HI" {
				t.Errorf("the answer is %q", got)
			}
			if m := must(copies.Receive(time.Minute)); m.Subject != "jobs.a" || string(m.Data) != "hi" || m.ExpectsReply {
				t.Errorf("the copy is %+v", m)
			}
		}
		wantError(t, failure(bus.Request("nobody", nil, time.Minute)), wasmatrix.ErrUnavailable, "")
		wantError(t, failure(copies.Receive(0)), wasmatrix.ErrTimeout, "")
	})
	if err := <-ended; err == nil {
		t.Error("the worker got no error")
	}
}

func TestRequestEndsWhatTheHandlerLeavesOpen(t *testing.T) {
	env := Start(t, Config{})
	must(env.DB("sql").Exec("CREATE TABLE t (n)"))
	var left wasmatrix.Subscription
	wasmhttp.Handle(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		must(must(db.Begin()).Exec("INSERT INTO t VALUES (1)"))
		left = must(wasmatrix.Messaging("messaging").Subscribe("news"))
		w.WriteHeader(http.StatusAccepted)
	}))
	for range 2 {
		if resp := env.Do(httptest.NewRequest(http.MethodGet, "/", nil)); resp.Code != http.StatusAccepted {
			t.Errorf("status %d", resp.Code)
		}
	}
	wantValue(t, db, "0", "SELECT count(*) FROM t")
	wantError(t, failure(left.Receive(0)), wasmatrix.ErrInvalidRequest, "doesn't exist")
}

func directoryWith(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		must(0, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return dir
}

func TestMigrationsRunAsInADeploy(t *testing.T) {
	Start(t, Config{Grants: []string{"data=sql:read"}, Migrations: directoryWith(t, map[string]string{
		"9_teams.sql": `-- +goose Up
			CREATE TABLE teams (id INTEGER PRIMARY KEY);
			CREATE TABLE members (team REFERENCES teams ON DELETE CASCADE, since DATETIME DEFAULT CURRENT_TIMESTAMP);
			INSERT INTO teams VALUES (1); INSERT INTO members (team) VALUES (1);
			-- +goose Down
			DROP TABLE members;`,
		"10_rebuild.sql": `CREATE TABLE next (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO next SELECT id, 'a' FROM teams;
			DROP TABLE teams; ALTER TABLE next RENAME TO teams;`,
	})})
	const query = "SELECT name FROM members JOIN teams ON id = team WHERE since > ?"
	wantValue(t, open(t, "data"), "a", query, time.Now().Add(-time.Hour))
}

// failing is a test that is expected to fail.
type failing struct {
	*testing.T

	message string
}

func (f *failing) Fatalf(format string, args ...any) {
	f.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestMistakesAreExplained(t *testing.T) {
	start := func(cfg Config) func(*failing) { return func(t *failing) { Start(t, cfg) } }
	broken := directoryWith(t, map[string]string{"1_a.sql": "CREATE TABLE t (n);\nINSERT INTO u VALUES (1);"})
	for want, mistake := range map[string]func(*failing){
		"want ID=PERMISSION":      start(Config{Grants: []string{"sql"}}),
		"use one of kv:read":      start(Config{Grants: []string{"kv=kv:reed"}}),
		"queue: or msg:":          start(Config{Grants: []string{"http=http:request"}}),
		"invalid bucket":          start(Config{Name: "my shop"}),
		"migrations need":         start(Config{Grants: onlyKeys.Grants, Migrations: broken}),
		"1_a.sql:2: ":             start(Config{Grants: onlySQL.Grants, Migrations: broken}),
		"directory of the test's": start(Config{Grants: onlySQL.Grants, Migrations: "missing"}),
		"add a grant":             func(t *failing) { Start(t, onlyKeys).DB("sql") },
		"already called Start":    func(t *failing) { Start(t, onlyKeys); Start(t, onlyKeys) },
	} {
		t.Run(want, func(t *testing.T) {
			f := &failing{T: t}
			var ended sync.WaitGroup
			ended.Go(func() { mistake(f) })
			ended.Wait()
			if !strings.Contains(f.message, want) {
				t.Errorf("the message is %q", f.message)
			}
		})
	}
}

// A test that calls t.Parallel after Start keeps its turn until all other tests have begun.
func TestWaitingForTheTurnEnds(t *testing.T) {
	var u turn
	end := must(u.begin("TestA", time.Minute))
	for test, want := range map[string]string{"TestA/sub": "already called Start", "TestAB": "t.Parallel before Start"} {
		if _, err := u.begin(test, time.Millisecond); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", test, err)
		}
	}
	end()
	must(u.begin("TestB", time.Minute))
}

func TestRestOfATransactionFailsAfterItsRequest(t *testing.T) {
	env := Start(t, onlySQL)
	db := seeded(t, env, "shop", "CREATE TABLE t (n)")
	db.SetMaxOpenConns(1)
	wasmhttp.Handle(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { must(db.Exec("BEGIN; INSERT INTO t VALUES (1)")) }))
	env.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil))
	for _, text := range []string{"INSERT INTO t VALUES (2)", "COMMIT"} {
		if _, err := db.Exec(text); !errors.Is(err, wasmatrix.ErrConflict) {
			t.Errorf("%s: %v", text, err)
		}
	}
	wantValue(t, db, "0", "SELECT count(*) FROM t")
}
