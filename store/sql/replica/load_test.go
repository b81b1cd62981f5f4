package replica

import (
	"bytes"
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
)

func TestRefusedLoadLeavesTheDatabaseAsItIs(t *testing.T) {
	t.Parallel()
	c, file := founded(t, 1), sqliteFile(t, "CREATE TABLE t AS SELECT 'loaded' AS v")
	c.do("db", "CREATE TABLE t AS SELECT 'old' AS v")
	c.do("web.volume", "PRAGMA user_version = 2")
	sent := func(file []byte) *guest {
		g := c.leader().connect(t, "db")
		g.limits.Fence = Fence{"web.volume", 2}
		g.do(capability.LoadFile.Text(), 0, file)
		return g
	}
	damaged := slices.Concat(file[:len(file)/2], bytes.Repeat([]byte{0xff}, len(file)/2))
	for _, test := range []struct {
		file      []byte
		meanwhile func(*guest)
		status    capability.Status
		why       string
	}{
		{file, func(g *guest) { g.readOnly = true }, capability.PermissionDenied, "read-only"},
		{file, func(g *guest) { g.limits.Fence.Writer = 1 }, capability.PermissionDenied, "another copy of this process"},
		{file, func(*guest) { c.do("db", "CREATE TABLE u(v)") }, capability.Conflict, "another program has written"},
		{file, func(g *guest) { g.do("BEGIN") }, capability.InvalidRequest, "not in order"},
		{file[:100], func(*guest) {}, capability.InvalidRequest, "not in order"},
		{damaged, func(*guest) {}, capability.InvalidRequest, "the file is damaged"},
	} {
		g := sent(test.file)
		test.meanwhile(g)
		g.fails(capability.LoadFile.Text(), test.status, test.why, len(file), nil)
		g.want("SELECT v FROM t", "old")
	}
	g := sent(file)
	g.do(capability.LoadFile.Text(), len(file), nil)
	g.want("SELECT v FROM t", "loaded")
}
