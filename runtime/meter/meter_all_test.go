//go:build all

package meter

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// The same work costs the same, whatever the quantum.
func TestCostDoesNotDependOnTheQuantum(t *testing.T) {
	wasm, err := os.ReadFile(guest.C(t, filepath.Join("testdata", "programs.c")))
	if err != nil {
		t.Fatal(err)
	}
	wasm = rewritten(t, wasm)
	for name, much := range map[string]uint64{"fib": 15, "sieve": 1, "sort": 1, "collatz": 1000, "crc": 10_000} {
		quanta := []int64{1, 1000, 1_000_000}
		if name == "sieve" || name == "sort" {
			quanta[0] = 100 // a refill at each charge would take seconds with the race detector
		}
		var costs []int64
		for _, quantum := range quanta {
			b := &budget{quantum: quantum, left: 1 << 40}
			m, err := b.instantiate(t, wasm)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := m.ExportedFunction(name).Call(t.Context(), much); err != nil {
				t.Fatal(err)
			}
			costs = append(costs, b.spent)
		}
		if costs[0] == 0 || costs[0]-costs[1] > 1000 || costs[1] > costs[0] {
			t.Errorf("%s costs %v in quanta of %v", name, costs, quanta)
		}
	}
}
