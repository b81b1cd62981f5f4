//go:build all && linux

package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// Nodes that listen on all addresses also serve their HTTP port at their host's public address.
func TestGuestsCannotReachNodes(t *testing.T) {
	t.Parallel()
	network, err := rig.NewNetwork(t, 3)
	if err != nil {
		t.Skip(err)
	}
	hosts := network.Hosts()
	const own, other, stranger, added = "51.15.0.1", "51.15.0.2", "51.15.0.3", "51.15.0.4"
	for i, addr := range []string{own, other, stranger} {
		network.AddAddr(hosts[i], addr)
	}
	c := product.New(t, "--bind", "0.0.0.0")
	c.NodeOn("n1", hosts[0]).Start("--label", "host=n1")
	c.NodeOn("n2", hosts[1]).Start("--join", hosts[0].IP)
	c.WaitFormed(2)
	product.FormOn(t, hosts[2:], "--bind", "0.0.0.0") // another cluster stands for any other server
	page := func(addr string) string { return "http://" + addr + ":7402/healthz" }
	run := func(name, permissions string, what ...string) string {
		return c.Get("n1").Run(append([]string{"--name", name, "--restart", "never", "--constraint", "host=n1",
			"--capability", "http=http:request" + permissions, caller(t), "--"}, what...)...)[0].InstanceID
	}

	public := run("public", "", "fetch", page(own), "fetch", page(other), "fetch", page(stranger))
	lan := run("lan", ",http:domain:"+hosts[1].IP+",http:domain:"+hosts[2].IP,
		"fetch", page(hosts[1].IP), "fetch", page(hosts[2].IP))
	exact := run("exact", ",http:domain:"+hosts[1].IP+":7402", "fetch", page(hosts[1].IP))
	for _, one := range []struct{ guest, addr, result string }{
		{public, own, " ! -3 "}, {public, other, " ! -3 "}, {public, stranger, " = 200"},
		{lan, hosts[1].IP, " ! -3 "}, {lan, hosts[2].IP, " = 200"},
		{exact, hosts[1].IP, " = 200"},
	} {
		waitPrinted(t, c.Get("n1"), one.guest, "fetch "+page(one.addr)+one.result, 0)
	}

	// The host of the other node gets a new address.
	patient := run("patient", "", "refetch", page(added))
	network.AddAddr(hosts[1], added)
	rig.Wait(t, "the new address to be denied", time.Minute, func() error {
		lines := printed(t, c.Get("n1"), patient, "fetch ")
		if len(lines) == 0 {
			return rig.Want("lines", 0, 1)
		}
		return rig.Want("denied", strings.Contains(lines[len(lines)-1], " ! -3 "), true)
	})
}
