//go:build all

package e2e

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

const day = 24 * time.Hour

// Certificates are valid for 30 days and renewed after 10. Here, 11 days pass, and then another 60
// at once, as if all hosts had been suspended.
//
//test:nightly
func TestCertificatesRenewWhileTheClusterServes(t *testing.T) {
	t.Parallel()
	if err := rig.CanStepClocks(t); err != nil {
		t.Skip(err)
	}
	c := product.Form(t, 3, "--voters", "1")
	guest := c.Any().Run("--name", "guest", "--restart", "always", actor(t), "--", "forever")[0]
	expiry := func(n *rig.Node) time.Time {
		at, err := n.Metric("wasmatrix_certificate_expiry_timestamp_seconds")
		if err != nil {
			t.Fatal(err)
		}
		return time.Unix(int64(at), 0)
	}
	for _, later := range []time.Duration{11 * day, 71 * day} {
		for _, n := range c.Nodes() {
			if err := n.StepClock(later); err != nil {
				t.Fatal(err)
			}
		}
		for _, n := range c.Nodes() {
			rig.Wait(t, fmt.Sprintf("%s to renew its certificate after %s", n.Name, later), 60*time.Second, func() error {
				if at := expiry(n); at.Before(time.Now().Add(later + 28*day)) {
					return fmt.Errorf("it expires at %s", at)
				}
				if onDisk := nodeIdentity(t, n).Certificate.NotAfter; !onDisk.Equal(expiry(n)) {
					return fmt.Errorf("the one on disk expires at %s", onDisk)
				}
				if later == 11*day { // all certificates are valid, so nothing may fail meanwhile
					n.PS()
				}
				return nil
			})
		}
		rig.Wait(t, "the cluster to be complete", 30*time.Second, func() error {
			if status, err := c.Any().TryStatus(); err != nil || status.Members.Alive != 3 {
				return fmt.Errorf("%+v, %w", status.Members, err)
			}
			_, err := c.Nodes()[2].TryRun("--name", "after", "--restart", "never", actor(t), "--", "exit")
			return err
		})
	}
	if i := c.Any().Inspect(guest.InstanceID); i.Restarts != 0 || i.Status != "running" {
		t.Errorf("the guest is %s after %d restarts", i.Status, i.Restarts)
	}
}

// expire replaces the certificate of a stopped node by one that expired ten days ago.
func expire(t *testing.T, n, voter *rig.Node, newKey bool) {
	t.Helper()
	if err := n.Certify(voter, time.Now().Add(-40*day), newKey); err != nil {
		t.Fatal(err)
	}
}

// An agent that was off for months returns without help. But the cluster must know its key.
func TestExpiredCertificateIsRenewedOnlyWithAKnownKey(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2, "--voters", "1")
	voter := c.Leader()
	agent := c.Followers()[0]
	agent.Kill()
	remove(t, agent, "security.json") // with it, a standby issues its own certificate
	expire(t, agent, voter, false)
	agent.Restart()
	c.WaitFormed(2)
	if left := time.Until(nodeIdentity(t, agent).Certificate.NotAfter); left < 28*day {
		t.Errorf("the certificate expires in %s", left)
	}
	agent.Kill()
	remove(t, agent, "security.json") // with it, a standby issues its own certificate
	expire(t, agent, voter, true)
	agent.Restart()
	if code := agent.WaitExit(20 * time.Second); code == 0 || !strings.Contains(agent.Log(), "the cluster no longer knows its key") {
		t.Errorf("an old key: exit code %d\n%s", code, agent.Log())
	}
}

func TestHostWithAWrongClockIsToldSo(t *testing.T) {
	t.Parallel()
	if err := rig.CanStepClocks(t); err != nil {
		t.Skip(err)
	}
	c := product.New(t)
	first, late := c.Node("n1"), c.Node("n2")
	late.Start("--join", first.IP) // waits for the first one
	rig.Wait(t, "the node to ask", 10*time.Second, func() error {
		if !strings.Contains(late.Log(), "waiting to be admitted") {
			return errors.New("it doesn't ask yet")
		}
		return nil
	})
	if err := late.StepClock(-5 * time.Hour); err != nil {
		t.Fatal(err)
	}
	first.Start()
	if code := late.WaitExit(20 * time.Second); code == 0 || !strings.Contains(late.Log(), "this host's clock is 5h0m0s behind") {
		t.Errorf("exit code %d\n%s", code, late.Log())
	}
}

// Raft doesn't tell a voter that it was replaced while it was away.
func TestReplacedVoterRenewsItsCertificate(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 4)
	waitVoters(t, c, 3)
	voters := c.Any().Status().Voters
	var away *rig.Node
	for _, n := range c.Followers() {
		if slices.Contains(voters, n.Name) {
			away = n
		}
	}
	away.Kill()
	rig.Wait(t, "another voter", time.Minute, func() error {
		if now := c.Any().Status().Voters; len(now) != 3 || slices.Contains(now, away.Name) {
			return fmt.Errorf("the voters are %v", now)
		}
		return nil
	})
	const renewAfter = 10 * 24 * time.Hour
	if err := away.Certify(c.Leader(), time.Now().Add(5*time.Second-renewAfter), false); err != nil {
		t.Fatal(err)
	}
	away.Restart()
	rig.Wait(t, "a new certificate", 40*time.Second, func() error {
		id, err := away.Identity()
		if err == nil && time.Since(id.Certificate.NotBefore) >= renewAfter-time.Minute {
			err = fmt.Errorf("the certificate is from %s", id.Certificate.NotBefore)
		}
		return err
	})
}
