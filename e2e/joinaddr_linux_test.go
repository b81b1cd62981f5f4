//go:build all

package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// A node tried the addresses of a name within one time limit, and gave up before the last one.
func TestNodeJoinsThroughANameWithDeadHosts(t *testing.T) {
	t.Parallel()
	network, err := rig.NewNetwork(t, 4)
	if err != nil {
		t.Skip(err)
	}
	hosts := network.Hosts()
	c := product.New(t)
	dead := []*rig.Node{c.NodeOn("dead1", hosts[0]), c.NodeOn("dead2", hosts[1])}
	first, second := c.NodeOn("n1", hosts[2]), c.NodeOn("n2", hosts[3])
	network.Cut(dead, []*rig.Node{second})
	network.Name(hosts[3], "members.example", dead[0].IP, dead[1].IP, first.IP)
	first.Start()
	second.Start("--join", "members.example")
	c.WaitFormed(2)
}

func TestNodesJoinAnIPv6AddressInAnyForm(t *testing.T) {
	t.Parallel()
	network, err := rig.NewNetwork(t, 1)
	if err != nil {
		t.Skip(err)
	}
	host := network.Hosts()[0]
	c := product.New(t)
	c.NodeOn("n1", network.Beside(host, "fd00::1")).Start()
	c.NodeOn("n2", network.Beside(host, "fd00::2")).Start("--join", "[fd00::1]")
	c.NodeOn("n3", network.Beside(host, "fd00::3")).Start("--join", "fd00::1")
	c.NodeOn("n4", network.Beside(host, "fd00::4")).Start("--join", "[fd00::1]:7400")
	c.WaitFormed(4)
}

func TestNodeNamesTheRightPortToJoin(t *testing.T) {
	t.Parallel()
	c := product.New(t)
	n1, n2 := c.Node("n1"), c.Node("n2")
	n1.Start()
	n2.Start("--join", n1.RPC())
	want := "7401 is the RPC port, but nodes join through the gossip port: use --join " + n1.Gossip()
	rig.Wait(t, "n2 to log the right port", 30*time.Second, func() error {
		return rig.Want("logged", strings.Contains(n2.Log(), want), true)
	})
}
