package replica

import (
	"sync"
	"testing"
)

// The connection that had made the first commit read the file while that was still empty. SQLite
// kept the blank first page, and said "file is not a database" from then on.
func TestReadDuringTheFirstCommitLeavesTheDatabaseUsable(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	reader, writer := n.connect(t, "db"), n.connect(t, "db")
	const tables = "SELECT count(*) FROM sqlite_schema"
	reader.want(tables, "0")
	n.inFlight.Take(t.Context(), "db", appInFlight) // holds the commit back, like a slow network
	var writing sync.WaitGroup
	finish := sync.OnceFunc(func() { n.inFlight.Give("db", appInFlight); writing.Wait() })
	defer finish()
	writing.Go(func() { writer.do("CREATE TABLE t(v)") })
	waitFor(t, "the commit", func() bool { return reader.db.newest() != nil })
	reader.want(tables, "0")
	finish()
	reader.want(tables, "1")
}
