package provider

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

func TestEarlyEditsOfTheSchemaOutlastTheirLeader(t *testing.T) {
	t.Parallel()
	c := newSQLCluster(t)
	leader, follower := c.leader()
	commits := replica.NewEarlyCommits(func(err error) { t.Error(err) }, func(n int) { t.Logf("sent %d commits again", n) })
	t.Cleanup(func() { _ = commits.Close(t.Context()) }) // the test has checked that, unless it has failed
	g, rows := follower.earlyGuest(commits), int64(0)
	g.run("PRAGMA wasmatrix_as_sqlite3; CREATE TABLE t(v0); PRAGMA writable_schema = ON", capability.OK)
	renameAndInsert := func() {
		rows++
		g.run(fmt.Sprintf("UPDATE sqlite_schema SET sql = 'CREATE TABLE t(v%d)'", rows), capability.OK)
		g.run(fmt.Sprintf("INSERT INTO t(v%d) VALUES (1)", rows), capability.OK)
	}
	within(t, time.Minute, "an early commit", func() error {
		for range 10 {
			renameAndInsert()
			if commits.Unstored() != 0 {
				return nil
			}
		}
		return errors.New("all have waited")
	})
	_ = c.ports[leader].Close() // a later Close reports errors
	for range 50 {
		renameAndInsert()
	}
	wantStatus(t, commits.Close(t.Context()), capability.OK)
	other := c.agent.sqlGuest()
	other.run(fmt.Sprintf("SELECT v%d FROM t", rows), capability.OK)
	other.wantRows(rows)
}
