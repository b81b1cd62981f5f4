//go:build !linux

package chaos

import (
	"errors"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// newMeans returns the tools for a storm's faults, and the hosts for the nodes.
func newMeans(t rig.T, s Storm) (means, []rig.Host) {
	if s.Rented || s.Uneven {
		t.Fatal("simulating rented or uneven hosts needs Linux")
	}
	m := means{lacking: map[Kind]error{}}
	for _, kind := range s.Shape.Faults {
		if kind != Kill && kind != Pause && kind != PowerLoss {
			m.lacking[kind] = errors.New("only supported on Linux")
		}
	}
	return m, make([]rig.Host, s.Shape.Nodes)
}
