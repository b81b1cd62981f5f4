package replica

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/capability/sql/pages"
)

// Deleted rows kept their room, and VACUUM needed more, so a full disk stayed full.
func TestFullDiskGetsTheRoomOfDeletedRows(t *testing.T) {
	t.Parallel()
	for _, pageSize := range []int{4096, 65536} {
		n := founded(t, 1).leader()
		g := n.connect(t, "db")
		g.do(fmt.Sprintf(`PRAGMA page_size = %d; CREATE TABLE t(v);
			INSERT INTO t SELECT randomblob(1000) FROM generate_series(1, 9000)`, pageSize))
		const rest = "SELECT sum(unicode(hex(v))) FROM t WHERE rowid NOT BETWEEN 100 AND 8900"
		want := g.do(rest)
		n.full.Store(true)
		g.do("DELETE FROM t WHERE rowid BETWEEN 100 AND 8900")
		must(t, n.reclaim(t.Context(), key{"sql", "db"}))
		content, err := contentOf(n.Current().State, "db")
		if empty := bytes.Count(content, make([]byte, pages.BlockSize)); err != nil || empty < 1800 {
			t.Errorf("%d blocks are empty: %v", empty, err)
		}
		const refill = "INSERT INTO t VALUES (randomblob(2000000))"
		g.fails(refill, capability.Exhausted, "the disk is full")
		g.want(rest, want)
		n.full.Store(false)
		g.want(refill+"; PRAGMA integrity_check", "ok")
	}
}
