package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// hostLost measures how long the instances of a killed node are unavailable.
func hostLost(b *bench) {
	took := loseHosts(b, b.formed(5))
	const what = "node killed until its 20 instances run on the other 4"
	report(b, what+", median", quantile(took, 0.5), 5*time.Second, "")
	report(b, fmt.Sprintf("%s, worst of %d", what, b.rounds), quantile(took, 1), 8*time.Second, "")
}

// hostLostLocal is like hostLost with faster failure detection.
func hostLostLocal(b *bench) {
	took := loseHosts(b, b.formed(5, "--gossip-profile", "local"))
	const what = "node killed until its 20 instances run elsewhere, `--gossip-profile local`"
	report(b, what+", median", quantile(took, 0.5), 2*time.Second, "")
	report(b, fmt.Sprintf("%s, worst of %d", what, b.rounds), quantile(took, 1), 0, "")
}

// loseHosts kills a follower or the leader in turn, and measures how long it takes until all
// instances run elsewhere.
func loseHosts(b *bench, c *rig.Cluster) []time.Duration {
	small := b.small()
	b.warm(c, small)
	var took []time.Duration
	for round := range b.rounds {
		name := fmt.Sprint("moving-", round)
		started := c.Any().Run("--name", name, "--count", "100", "--restart", "always", "--memory", "1MiB",
			"--timeout", "60s", small, "--", "forever")
		lost := c.Leader()
		if round%2 == 0 {
			lost = c.Followers()[0]
		}
		began := time.Now()
		lost.Kill()
		rig.Wait(b, "the instances to run elsewhere", patience, func() error {
			listed, err := c.Any().TryPS("--name", name)
			if err != nil {
				return err
			}
			for _, i := range listed {
				if i.Status != "running" || i.NodeName == lost.Name {
					return fmt.Errorf("%s is %s on %s", i.InstanceID, i.Status, i.NodeName)
				}
			}
			return rig.Want("running instances", len(listed), len(started))
		})
		took = append(took, time.Since(began))
		lost.Restart()
		c.WaitFormed(5)
		b.threeVoters(c)
		stopAll(b, c, name)
	}
	return took
}

// voterLost measures how long it takes to replace a killed voter. Until then, losing another one
// would cost the quorum.
func voterLost(b *bench) {
	c := b.formed(5)
	var took []time.Duration
	for range b.rounds {
		status := c.Any().Status()
		lost := c.Get(status.Voters[0])
		if lost.Name == status.Leader.Name {
			lost = c.Get(status.Voters[1])
		}
		began := time.Now()
		lost.Kill()
		rig.Wait(b, "three running voters", patience, func() error {
			status, err := c.Any().TryStatus()
			if err != nil {
				return err
			}
			if slices.Contains(status.Voters, lost.Name) {
				return fmt.Errorf("%s is still a voter", lost.Name)
			}
			return rig.Want("voters", len(status.Voters), 3)
		})
		took = append(took, time.Since(began))
		lost.Restart()
		c.WaitFormed(5)
	}
	const what = "voter killed until another node replaces it"
	report(b, what+", median", quantile(took, 0.5), 3500*time.Millisecond, "")
	report(b, fmt.Sprintf("%s, worst of %d", what, b.rounds), quantile(took, 1), 0, "")
}

// powerCycle kills three nodes with 1,000 instances, restarts them, and measures how long it takes
// until all run again.
func powerCycle(b *bench) {
	c := b.formed(3)
	small := b.small()
	b.warm(c, small)
	c.Any().Run("--name", "kept", "--count", "1000", "--restart", "always", "--memory", "1MiB", "--timeout", "60s",
		small, "--", "forever")
	var took []time.Duration
	for range 3 {
		for _, n := range c.Nodes() {
			n.Kill()
		}
		began := time.Now()
		for _, n := range c.Nodes() {
			n.Restart()
		}
		rig.Wait(b, "the instances to run again", patience, func() error {
			status, err := c.Any().TryStatus()
			if err != nil {
				return err
			}
			if status.Instances["running"] < 1000 {
				return fmt.Errorf("%v", status.Instances)
			}
			listed, err := c.Any().TryPS("--name", "kept")
			if err != nil {
				return err
			}
			for _, i := range listed {
				if i.Status != "running" {
					return fmt.Errorf("%s is %s", i.InstanceID, i.Status)
				}
			}
			return rig.Want("running instances", len(listed), 1000)
		})
		took = append(took, time.Since(began))
	}
	report(b, "restart of 3 killed nodes until all 1,000 instances run, median of 3", quantile(took, 0.5), 10*time.Second, "")
}

func stopAll(b *bench, c *rig.Cluster, name string) {
	if r := c.Any().CLI("stop", "--timeout", "60s", name); r.Code != 0 {
		b.Fatal(r.Err())
	}
}
