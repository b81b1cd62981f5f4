//go:build all

package e2e

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// The cluster looked healthy, but stayed at one voter, and lost its leader with it.
func TestClusterWorksWithoutUDPAndSaysSo(t *testing.T) {
	t.Parallel()
	network, err := rig.NewNetwork(t, 3)
	if err != nil {
		t.Skip(err)
	}
	network.BlockUDP(network.Hosts()[2])
	c := product.FormOn(t, network.Hosts())
	waitVoters(t, c, 3)
	waitWarnings(t, c, "UDP port 7400 is blocked between n3 and n1, n2, so failures are noticed late: allow it in the firewalls")
	leader := c.Leader()
	leader.Kill()
	c.Leader()
	leader.Restart()
	c.WaitFormed(3)
	network.Heal()
	waitWarnings(t, c)
}

func waitWarnings(t *testing.T, c *rig.Cluster, want ...string) {
	t.Helper()
	rig.Wait(t, fmt.Sprintf("the warnings %q", want), time.Minute, func() error {
		status, err := c.Any().TryStatus()
		if err == nil && !slices.Equal(status.Warnings, want) {
			err = fmt.Errorf("status has the warnings %q", status.Warnings)
		}
		return err
	})
}
