package replica

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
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

func TestDamagedListOfFreePagesFreesNothing(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		free, leaf uint32
		sound      bool
	}{{2, 3, true}, {1, 3, false}, {2, 1, false}, {2, 4, false}} {
		const trunk = pages.BlockSize // the second page
		file := make([]byte, 3*pages.BlockSize)
		binary.BigEndian.PutUint16(file[filePageSize:], pages.BlockSize)
		for at, number := range map[int]uint32{fileFreeTrunk: 2, fileFreePages: test.free, trunk + 4: 1, trunk + 8: test.leaf} {
			binary.BigEndian.PutUint32(file[at:], number)
		}
		freed := false
		err := eachFreeBlock(contentReader(t, file), func(uint32) bool { freed = true; return true })
		if freed != test.sound || (err == nil) != test.sound {
			t.Errorf("%+v: a block was freed: %t, %v", test, freed, err)
		}
	}
}
