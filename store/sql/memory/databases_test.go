package memory

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

func TestConnectionsShareADatabaseUntilTheLastOneEnds(t *testing.T) {
	ds := &databases{dir: t.TempDir(), limit: 1 << 20, budget: sqlite.NewBudget(sqlite.NewCores(1)), all: map[string]*database{}}
	run := func(c capability.SQLConn, text, want string) {
		t.Helper()
		r, err := c.Run(t.Context(), capability.Statement{Text: text, State: &capability.SQLState{}})
		if got := fmt.Sprint(string(r.Rows), " ", err); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	first := ds.Connect("a", false)
	run(first, "CREATE TABLE t AS SELECT 0 AS n", "<nil>")
	run(first, "PRAGMA journal_mode = WAL", "memory <nil>")
	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() {
			c := ds.Connect("a", false)
			defer c.Close()
			for range 25 {
				run(c, "SELECT n FROM t; UPDATE t SET n = n + 1; BEGIN IMMEDIATE; UPDATE t SET n = n + 1; COMMIT", "<nil>")
			}
			run(c, "BEGIN; DELETE FROM t", "<nil>")
		})
	}
	writers.Wait()
	run(first, "INSERT INTO t VALUES (zeroblob(2000000))", "1.0 MiB together")
	_, err := first.Run(t.Context(), capability.Statement{Text: "DELETE FROM t", ReadOnly: true, State: &capability.SQLState{}})
	if err == nil || capability.FromError(err).Status != capability.PermissionDenied {
		t.Errorf("a read-only deletion returned %v", err)
	}
	run(first, "SELECT group_concat(n) FROM t", "200 <nil>")
	first.Close()
	later := ds.Connect("a", false)
	defer later.Close()
	run(later, "SELECT n FROM t", "no such table")
}
