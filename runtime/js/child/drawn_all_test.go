//go:build all

package child_test

import (
	"flag"
	"fmt"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

var (
	drawnPrograms = flag.Int("drawn.programs", 20, "how many programs of each kind to compare with Node.js")
	drawnSeed     = flag.Int("drawn.seed", 1, "the seed of the first program")
)

func TestDrawnProgramsAgreeWithNode(t *testing.T) {
	t.Parallel()
	const inOneProcess = 50
	end := *drawnSeed + *drawnPrograms
	for _, kind := range []string{"messages", "stdio", "paths"} {
		for first := *drawnSeed; first < end; first += inOneProcess {
			t.Run(fmt.Sprint(kind, first), func(t *testing.T) {
				t.Parallel()
				jstest.CompareWithNode(t, "drawn/"+kind+".js", first, min(first+inOneProcess, end)-1)
			})
		}
	}
}
