//go:build !linux

package chaos

import (
	"errors"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// newMeans returns the tools for these faults, and the hosts for the nodes.
func newMeans(t rig.T, hosts int, rented bool, faults []Kind, _ string) (means, []rig.Host) {
	if rented {
		t.Fatal("simulating rented hosts needs Linux")
	}
	m := means{lacking: map[Kind]error{}}
	for _, kind := range faults {
		if kind != Kill && kind != Pause && kind != PowerLoss {
			m.lacking[kind] = errors.New("only supported on Linux")
		}
	}
	return m, make([]rig.Host, hosts)
}
