//go:build all

package e2e

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// The node listens on an address that commands don't know.
func TestCommandsFindTheNodeOnTheirHost(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 1)
	n := c.Any()
	for range 2 { // the second time, there is a socket from before the crash
		cmd := exec.Command(product.Client, "members")
		cmd.Env = append(cmd.Environ(), "WASMATRIX_ADDR=", "WASMATRIX_DATA_DIR="+n.DataDir)
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), n.IP) {
			t.Errorf("%v: %s", err, out)
		}
		n.Kill()
		n.Restart()
		rig.Wait(t, "the node to return", 20*time.Second, func() error { _, err := n.TryStatus(); return err })
	}
}

// The first agent has everything that the second one needs, except for the ports.
func TestSecondAgentLeavesTheDataDirectoryOfARunningOneAlone(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 1)
	n := c.Any()
	second := c.Node("second")
	second.DataDir = n.DataDir
	second.Start()
	if code := second.WaitExit(30 * time.Second); code != 1 || !strings.Contains(second.Log(), n.DataDir+" is in use") {
		t.Errorf("the second agent exits with %d: %s", code, second.Log())
	}
	cmd := exec.Command(product.Client, "members")
	cmd.Env = append(cmd.Environ(), "WASMATRIX_ADDR=", "WASMATRIX_DATA_DIR="+n.DataDir)
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), n.IP) {
		t.Errorf("commands on the host: %v: %s", err, out)
	}
}
