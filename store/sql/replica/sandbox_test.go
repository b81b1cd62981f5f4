package replica

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

func (n *node) sandbox(t *testing.T, app string) (*Sandbox, error) {
	t.Helper()
	s, err := n.Sandbox(t.Context(), SandboxConfig{
		App: app, Dir: t.TempDir(), Room: func(int64) error { return nil }, Fault: func(err error) error { return err },
	})
	if err == nil {
		t.Cleanup(s.Close)
	}
	return s, err
}

// inSandbox returns a function that runs statements on one connection, and describes the answers.
func inSandbox(t *testing.T, s *Sandbox, name string, l Limits) func(string) string {
	t.Helper()
	c := s.Connect("sql", name)
	t.Cleanup(c.Close)
	return func(text string) string {
		r, err := c.Run(t.Context(), statement(text), l)
		if err != nil {
			return err.Error()
		}
		return textOf(r)
	}
}

var sandboxLimits = Limits{Quota: capability.DefaultDatabaseQuota, Patience: patience}

func TestSandboxOfAFollowerThatLagsHasAllThatWasAcknowledged(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	c.do("shop", "CREATE TABLE t(v)")
	c.converged("shop")
	leader := c.leader()
	follower := slices.DeleteFunc(c.all(), func(n *node) bool { return n == leader })[0]
	state := follower.Current().State
	state.applying.Lock()
	for range 100 {
		c.do("shop", "INSERT INTO t VALUES (zeroblob(20000))")
	}
	c.do("other", "CREATE TABLE t AS SELECT 'later'")
	state.applying.Unlock()
	s, err := follower.sandbox(t, "shop")
	if err != nil {
		t.Fatal(err)
	}
	if got := inSandbox(t, s, "shop", sandboxLimits)("SELECT count(*) FROM t"); got != "100" {
		t.Errorf("the sandbox has %s rows of 100", got)
	}
	if got := inSandbox(t, s, "other", sandboxLimits)("SELECT * FROM t"); got != "later" {
		t.Errorf("the database of another app returned %q", got)
	}
}

func TestSandboxHasTheDatabasesOfItsAppAtOneMoment(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	names := []string{"shop", "shop.catalog", "shop.web.volume"}
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		for n := range 300 {
			if _, err := c.anywhere(names[n%len(names)], fmt.Sprint("PRAGMA user_version = ", n/len(names)+1)); err != nil {
				t.Error(err)
			}
		}
	})
	for round := 0; !t.Failed(); round++ {
		s, err := c.all()[round%3].sandbox(t, "shop")
		if err != nil {
			t.Fatal(err)
		}
		var versions [3]int
		for n, name := range names {
			conn := s.Connect("sql", name)
			r, err := conn.Run(t.Context(), statement("PRAGMA user_version"), sandboxLimits)
			conn.Close()
			if _, scanErr := fmt.Sscan(textOf(r), &versions[n]); err != nil || scanErr != nil {
				t.Fatal(err, scanErr)
			}
		}
		if versions[0] < versions[1] || versions[1] < versions[2] || versions[0] > versions[2]+1 {
			t.Errorf("the databases never had the versions %v together", versions)
		}
		if versions[2] == 100 {
			break
		}
	}
}

func TestSandboxWritesWhileProductionHasTheTurn(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	production := n.connect(t, "shop")
	production.do("CREATE TABLE t(v); BEGIN; INSERT INTO t VALUES ('production')")
	s, err := n.sandbox(t, "shop")
	if err != nil {
		t.Fatal(err)
	}
	trial := inSandbox(t, s, "shop", sandboxLimits)
	trial("BEGIN; INSERT INTO t VALUES ('trial')")
	production.want("COMMIT; INSERT INTO t VALUES ('again'); SELECT * FROM t", "production again")
	if got := trial("COMMIT; SELECT * FROM t"); got != "trial" {
		t.Errorf("the sandbox returned %q", got)
	}
}

func TestSandboxRollsBackAnIdleWriterThatIsInTheWay(t *testing.T) {
	t.Parallel()
	s, err := founded(t, 1).leader().sandbox(t, "shop")
	if err != nil {
		t.Fatal(err)
	}
	idle, other := inSandbox(t, s, "shop", sandboxLimits), inSandbox(t, s, "shop", Limits{Quota: 1 << 20, Patience: time.Second / 4})
	idle("CREATE TABLE t(v); BEGIN; INSERT INTO t VALUES ('idle')")
	if got := other("INSERT INTO t VALUES ('other'); SELECT * FROM t"); got != "other" {
		t.Errorf("the second writer got %q", got)
	}
	if got := idle("COMMIT"); !strings.Contains(got, "because it was idle") {
		t.Errorf("the idle writer got %q", got)
	}
}

// Each step names one of two connections. A real connection is the judge of the answers.
func TestSandboxRefusesWhatAConnectionRefuses(t *testing.T) {
	t.Parallel()
	type step struct {
		conn int
		capability.Statement
	}
	on := func(conn int, text string, args ...any) step { return step{conn, statement(text, args...)} }
	reading := func(s step) step { s.ReadOnly = true; return s }
	load := capability.LoadFile.Text()
	const write, quota = "INSERT INTO t VALUES ('new')", 1 << 20
	file := sqliteFile(t, "CREATE TABLE t AS SELECT 'loaded' AS v")
	send := func(conn int) step { return on(conn, load, 0, file) }
	finish := func(conn int) step { return on(conn, load, len(file), nil) }
	n := founded(t, 1).leader()
	for name, steps := range map[string][]step{
		"reader-writes":    {reading(on(0, write)), reading(send(0))},
		"outdated":         {on(0, "BEGIN; SELECT v FROM t"), on(1, write), on(0, write), on(0, "ROLLBACK")},
		"outdated-beside":  {on(0, "BEGIN; SELECT v FROM t"), on(1, write), on(1, "BEGIN IMMEDIATE"), on(0, write), on(1, "COMMIT")},
		"quota":            {on(0, "INSERT INTO t VALUES (zeroblob(?))", 2*quota), on(0, load, 0, make([]byte, 2*quota))},
		"load":             {send(0), finish(0)},
		"load-order":       {finish(0), send(0), on(0, load, 1, file), on(0, load, 0)},
		"load-in-begin":    {on(0, "BEGIN"), send(0), on(0, "ROLLBACK")},
		"load-after-write": {send(0), on(1, write), finish(0)},
		"load-after-load":  {send(0), send(1), finish(1), finish(0)},
		"replaced":         {on(0, "CREATE TEMP TABLE u(v)"), send(1), finish(1), on(0, "SELECT v FROM t"), on(0, "SELECT v FROM u")},
	} {
		production := [2]*guest{n.connect(t, name), n.connect(t, name)}
		production[0].do("CREATE TABLE t AS SELECT 'old' AS v")
		s, err := n.sandbox(t, name)
		if err != nil {
			t.Fatal(err)
		}
		trial := [2]*SandboxConn{s.Connect("sql", name), s.Connect("sql", name)}
		limits := Limits{Quota: quota, Patience: patience}
		for at, step := range append(steps, on(1, "SELECT v FROM t")) {
			want, _, wantErr := production[step.conn].Run(t.Context(), newCall(), step.Statement, limits)
			got, err := trial[step.conn].Run(t.Context(), step.Statement, limits)
			if textOf(got) != textOf(want) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
				t.Errorf("%s, step %d: got %q, %v; want %q, %v", name, at, textOf(got), err, textOf(want), wantErr)
			}
		}
		trial[0].Close()
		trial[1].Close()
		s.Close()
		if got := inSandbox(t, s, name, limits)("SELECT v FROM t"); got != errSandboxClosed.Error() {
			t.Errorf("a closed sandbox answers %q", got)
		}
	}
}

func TestSandboxRefusesAWriteWhoseReadWasOutdatedWhileItWaited(t *testing.T) {
	t.Parallel()
	s, err := founded(t, 1).leader().sandbox(t, "shop")
	if err != nil {
		t.Fatal(err)
	}
	first, second := inSandbox(t, s, "shop", sandboxLimits), s.Connect("sql", "shop")
	defer second.Close()
	first("CREATE TABLE t AS SELECT 0 AS n; BEGIN; UPDATE t SET n = n + 1")
	if _, err := second.Run(t.Context(), statement("BEGIN; SELECT n FROM t"), sandboxLimits); err != nil {
		t.Fatal(err)
	}
	waiting := &second.db.urgent
	var writer sync.WaitGroup
	writer.Go(func() {
		_, err = second.Run(t.Context(), capability.Statement{Text: "UPDATE t SET n = n + 1", Urgent: true}, sandboxLimits)
	})
	waitFor(t, "the second update to wait", func() bool { return waiting.Load() > 0 })
	first("COMMIT")
	writer.Wait()
	if !errors.Is(err, sqlite.ErrOutdated) {
		t.Errorf("the second update has returned %v", err)
	}
}
