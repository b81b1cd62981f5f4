package child

import (
	"runtime"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

// HeapBytes returns the size of what is alive on the heap.
func HeapBytes() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// A guest can have thousands of pipes, so each must not keep more than it counts.
func TestPipeCountsTheMemoryThatItKeeps(t *testing.T) {
	const limit, slack = 32 << 20, 4 << 20
	for name, written := range map[string]struct{ chunks, size int }{
		"a large chunk": {1, limit - chunkCost}, "many small chunks": {limit / (1 + chunkCost), 1},
	} {
		t.Run(name, func(t *testing.T) {
			f := &family{shared: &native.Shared{}, limit: limit}
			p, m := &pipe{family: f}, &member{guest: live.New()}
			before := HeapBytes()
			for range written.chunks {
				if _, err := p.write(m, make([]byte, written.size)); err != nil {
					t.Fatal(err)
				}
			}
			for left := written.chunks*written.size - 1; left > 0; {
				chunk, _ := p.read(m, min(left, mostJoined))
				left -= len(chunk)
			}
			if kept, counted := HeapBytes()-before, f.shared.Held.Load(); kept > counted+slack {
				t.Errorf("for its last byte, the pipe keeps %d bytes, and counts %d", kept, counted)
			}
			p.read(m, mostJoined)
			if counted := f.shared.Held.Load(); counted != 0 {
				t.Errorf("the empty pipe counts %d bytes", counted)
			}
		})
	}
}
