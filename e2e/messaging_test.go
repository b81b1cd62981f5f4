//go:build all

package e2e

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// Only the voters run messaging servers. Guests and NATS clients on other nodes use them, and
// change to another one when a server is lost.
func TestMessagesSurviveTheLossOfTheirServers(t *testing.T) {
	t.Parallel()
	c := product.Insecure().New(t, "--nats-port", "7403")
	c.Node("n1").Start("--label", "on=n1")
	for _, name := range []string{"n2", "n3", "n4", "n5"} {
		c.Node(name).Start("--join", c.Get("n1").Gossip(), "--label", "on="+name)
	}
	c.WaitFormed(5)
	waitVoters(t, c, 3)
	var voters, others []*rig.Node
	for _, n := range c.Nodes() {
		if slices.Contains(c.Any().Status().Voters, n.Name) {
			voters = append(voters, n)
		} else {
			others = append(others, n)
		}
	}
	rig.Wait(t, "all voters, and only they, to run connected servers", 20*time.Second, func() error {
		for _, n := range c.Nodes() {
			routes, err := n.Metric("wasmatrix_messaging_routes")
			if err != nil {
				return err
			}
			if slices.Contains(voters, n) != (routes == 2) {
				return fmt.Errorf("%s has %v routes", n.Name, routes)
			}
		}
		return nil
	})

	via := others[0]
	worker := via.Run("--name", "worker", "--restart", "always", "--constraint", "on="+via.Name,
		"--capability", "messaging=msg:subscribe:jobs.*", caller(t), "--", "serve", "jobs.*")[0].InstanceID
	waitPrinted(t, via, worker, "serve jobs.* = ", 0)
	outside, err := nats.Connect("nats://"+others[1].IP+":7403", nats.MaxReconnects(-1), nats.ReconnectWait(50*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer outside.Close()
	answered := func(what string) {
		t.Helper()
		took := rig.Wait(t, what, 20*time.Second, func() error {
			answer, err := outside.Request("jobs.hello", []byte(what), time.Second)
			if err == nil && string(answer.Data) != what {
				return fmt.Errorf("got %q", answer.Data)
			}
			return err
		})
		t.Logf("%s: answered after %s", what, took.Round(time.Millisecond))
	}
	answered("with all servers")
	for _, lost := range voters[:2] {
		waitVoters(t, c, 3)
		lost.Kill()
		answered("without " + lost.Name)
	}
	if i := via.Inspect(worker); i.Restarts != 0 {
		t.Errorf("the worker restarted %d times", i.Restarts)
	}
}
