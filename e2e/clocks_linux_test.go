//go:build all

package e2e

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// keysLeader waits until another node than one leads the keys, and returns it.
func keysLeader(t *testing.T, c *rig.Cluster, not *rig.Node) (leader *rig.Node) {
	t.Helper()
	rig.Wait(t, "a leader of the keys", time.Minute, func() error {
		for _, leader = range c.Nodes() {
			if leads, err := leader.Metric("wasmatrix_kv_replica_is_leader"); err == nil && leads == 1 && leader != not {
				return nil
			}
		}
		return errors.New("there is none, or still the same")
	})
	return leader
}

// A clock that was 40 days ahead for seconds deleted the keys that had a lifetime. Its node got a
// certificate from the future, and the next restart of another node left the cluster leaderless.
func TestJumpOfOneClockLeavesNoTrace(t *testing.T) {
	t.Parallel()
	if err := rig.CanStepClocks(t); err != nil {
		t.Skip(err)
	}
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	waitProvider(t, c.Any(), "kv", "running")
	tells(t, c.Any(), 0, "", "kv", "put", "shop", "session", "--value", "kept", "--ttl", "1h")
	rig.WaitReady(t, c.Nodes()...)
	wrong := keysLeader(t, c, nil)
	certificate := nodeIdentity(t, wrong).Certificate
	other := c.Nodes()[(slices.Index(c.Nodes(), wrong)+1)%3]
	waitPrints(t, other, "^kept$", "kv", "get", "shop", "session")
	if err := wrong.StepClock(40 * day); err != nil {
		t.Fatal(err)
	}
	rig.Wait(t, "a write", time.Minute, func() error {
		return other.CLI("kv", "put", "shop", "lock", "--value", "taken", "--ttl", "1s", "--timeout", "3s").Err()
	})
	keysLeader(t, c, wrong)
	waitPrints(t, other, "^kept$", "kv", "get", "shop", "session", "--timeout", "3s")
	if err := wrong.StepClock(0); err != nil {
		t.Fatal(err)
	}
	other.Kill()
	other.Restart()
	c.WaitFormed(3)
	waitPrints(t, other, "^kept$", "kv", "get", "shop", "session")
	waitPrints(t, other, "has no key", "kv", "get", "shop", "lock")
	if now := nodeIdentity(t, wrong).Certificate; !now.Equal(certificate) {
		t.Errorf("the node has got a certificate that is valid from %s", now.NotBefore)
	}
}

//test:nightly
func TestScheduleIgnoresAJumpOfItsHostsClock(t *testing.T) {
	t.Parallel()
	if err := rig.CanStepClocks(t); err != nil {
		t.Skip(err)
	}
	c := product.Form(t, 2, "--voters", "1")
	id := c.Any().Run("--name", "job", "--schedule", "@every 1s", actor(t), "--", "say", "done")[0].InstanceID
	var now job
	runsAgain := func() {
		c.Any().JSON(&now, "inspect", id)
		before := now.Runs.Succeeded
		rig.Wait(t, "three more runs", time.Minute, func() error {
			if c.Any().JSON(&now, "inspect", id); now.Runs.Succeeded < before+3 {
				return fmt.Errorf("the job is %+v", now)
			}
			return nil
		})
	}
	runsAgain()
	for _, by := range []time.Duration{2 * time.Hour, -2 * time.Hour, 0} {
		if err := c.Get(now.NodeName).StepClock(by); err != nil {
			t.Fatal(err)
		}
		runsAgain()
		if time.Since(now.Runs.LastDueAt).Abs() > time.Hour {
			t.Errorf("with a clock that is off by %s, the last run was due at %s", by, now.Runs.LastDueAt)
		}
	}
}

// Version 0.6 issued such certificates. A node that has one can't gossip, so it knows no voter.
//
//test:nightly
func TestAgentReplacesACertificateFromTheFuture(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2, "--voters", "1")
	voter, agent := c.Leader(), c.Followers()[0]
	agent.Kill()
	remove(t, agent, "security.json") // with it, a standby issues its own certificate
	if err := agent.Certify(voter, time.Now().Add(40*day), false); err != nil {
		t.Fatal(err)
	}
	agent.Restart()
	rig.Wait(t, "a new certificate", time.Minute, func() error {
		if from := nodeIdentity(t, agent).Certificate.NotBefore; from.After(time.Now()) {
			return fmt.Errorf("it is valid from %s", from)
		}
		return nil
	})
	c.WaitFormed(2)
}
