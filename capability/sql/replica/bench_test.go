package replica

import (
	"sync/atomic"
	"testing"
)

func notes(b *testing.B) *node {
	b.Helper()
	n := founded(b, 3).leader()
	n.connect(b, "db").do(`CREATE TABLE notes(id INTEGER PRIMARY KEY, text);
		INSERT INTO notes SELECT value, hex(randomblob(50)) FROM generate_series(1, 10000)`)
	return n
}

func BenchmarkSelect(b *testing.B) {
	g, id := notes(b).connect(b, "db"), 0
	for b.Loop() {
		id = (id + 7919) % 10000
		if _, err := g.try(b.Context(), "SELECT text FROM notes WHERE id = ?", id); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkInsertsOf64Guests(b *testing.B) {
	n := notes(b)
	var id atomic.Int64
	b.SetParallelism(32)
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for g := n.connect(b, "db"); pb.Next(); {
			if _, err := g.try(b.Context(), "INSERT INTO notes(text) VALUES (?)", int(id.Add(1))); err != nil {
				b.Error(err)
			}
		}
	})
}

func BenchmarkConnectionWithSettings(b *testing.B) {
	n := notes(b)
	for b.Loop() {
		g := n.connect(b, "db")
		g.do("PRAGMA recursive_triggers = ON")
		g.Close()
	}
}

// The table is larger than SQLite's cache, so each block is read from the file.
func BenchmarkScan(b *testing.B) {
	g := founded(b, 1).leader().connect(b, "db")
	g.do("CREATE TABLE t(v); INSERT INTO t SELECT hex(randomblob(50)) FROM generate_series(1, 200000)")
	for b.Loop() {
		g.do("SELECT sum(length(v)) FROM t")
	}
}
