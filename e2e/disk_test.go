//go:build all && linux

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// replacedWithin limits the failover if the leader's disk hangs: after 5 s the leader stops its
// Raft traffic (diskHang in cluster/config.go), an election takes about 1 s, and the rest is for a
// busy machine.
const replacedWithin = 10 * time.Second

// hangsOn is how long the disk hangs after the failover, in case the old leader still interferes.
const hangsOn = 5 * time.Second

// A node whose disk hangs must not be restarted: its instances keep running, and a restart would
// need the disk, too.
func TestWatchdogIsNotifiedWhileTheDiskHangs(t *testing.T) {
	if err := rig.CanSpoilDisks(t); err != nil {
		t.Skip(err)
	}
	t.Parallel()
	systemd := listenAsSystemd(t)
	n := product.New(t).Node("n1")
	n.Env = systemd.env()
	n.Start()
	systemd.wait("READY=1")
	disk, err := n.HangDisk()
	if err != nil {
		t.Fatal(err)
	}
	defer disk.Repair()
	// One command writes to the journal, the other to the Raft log.
	for _, words := range [][]string{{"run", "--timeout", "60s", actor(t), "--", "forever"},
		{"node", "drain", "--timeout", "60s", "n1"}} {
		ctx, cancel := context.WithCancel(t.Context())
		cmd := n.Command(ctx, words...)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		defer func() {
			cancel()
			_ = cmd.Wait() // it was killed
		}()
	}
	rig.Wait(t, "a write to hang", 20*time.Second, func() error {
		return rig.Want("n1 waits for its disk", n.WaitsForDisk(), true)
	})
	systemd.untilNow()
	for range 3 {
		systemd.wait("WATCHDOG=1")
	}
	if !n.WaitsForDisk() {
		t.Error("the disk did not hang the whole time")
	}
}

// The old leader once didn't notice that it was replaced, and passed no requests on. Starts on its
// node waited until their clients gave up.
func leaderWhoseDiskHangsIsReplaced(t *testing.T) { //nolint:thelper // a test
	if err := rig.CanSpoilDisks(t); err != nil {
		t.Skip(err)
	}
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	for _, n := range c.Nodes() {
		mustRunOn(t, c.Any(), n)
	}
	c.Any().Run("--name", "steady", "--count", "6", actor(t), "--", "tick", fmt.Sprint(tick.Milliseconds()))
	instances := map[string]rig.Instance{}
	for _, i := range c.Any().PS() {
		instances[i.InstanceID] = i
	}
	first, others := c.Leader(), c.Followers()

	disk, err := first.HangDisk()
	if err != nil {
		t.Fatal(err)
	}
	before := others[0].Status()
	if before.Leader.Name != first.Name {
		t.Fatalf("%s leads already, want %s", before.Leader.Name, first.Name)
	}
	// The disk only hangs once the leader writes to its Raft log. Resuming an active node is a write
	// that changes nothing.
	written := make(chan error, 1)
	resume := others[0].Command(t.Context(), "node", "resume", "--timeout", "60s", others[1].Name)
	go func() {
		if out, err := resume.CombinedOutput(); err != nil {
			written <- fmt.Errorf("%w: %s", err, out)
		}
		close(written)
	}()
	hung := time.Now()

	var next rig.Status
	replaced := rig.Wait(t, "another leader", replacedWithin, func() error {
		for _, n := range others {
			var err error
			if next, err = n.TryStatus(); err != nil {
				return fmt.Errorf("%s: %w", n.Name, err)
			}
			if next.Leader.Name == "" || next.Leader.Name == first.Name {
				return fmt.Errorf("%s reports leader %q", n.Name, next.Leader.Name)
			}
		}
		return nil
	})
	// Metrics are available without the disk.
	waitMetrics(t, first, map[string]float64{"wasmatrix_raft_log_hangs_total": 1, "wasmatrix_raft_is_leader": 0})
	for _, n := range c.Nodes() { // including the old leader, which must redirect to the new one
		for _, i := range n.Run("--name", "meanwhile-"+n.Name, "--timeout", "20s", actor(t), "--", "forever") {
			instances[i.InstanceID] = i
		}
	}
	accepted := time.Since(hung)
	if err := within(20*time.Second, written); err != nil {
		t.Errorf("the next leader did not complete the pending command: %v", err)
	}
	for _, n := range others {
		listedBy(t, n, instances)
	}
	rig.Hold(t, "the new leader and all instances stay", hangsOn, func() error {
		for _, n := range others {
			status, err := n.TryStatus()
			if err != nil {
				return fmt.Errorf("%s: %w", n.Name, err)
			}
			if err := rig.Want("the leader reported by "+n.Name, status.Leader, next.Leader); err != nil {
				return err
			}
			listed, err := n.TryPS("-a")
			if err != nil {
				return fmt.Errorf("%s: %w", n.Name, err)
			}
			if err := sameInstances(listed, instances); err != nil {
				return fmt.Errorf("%s: %w", n.Name, err)
			}
		}
		return rig.Want(first.Name+" waits for its disk", first.WaitsForDisk(), true)
	})

	disk.Repair()
	hang := time.Since(hung)
	var after rig.Status
	healed := rig.Wait(t, "a single healthy cluster", 30*time.Second, func() error {
		var err error
		after, err = oneCluster(c)
		return err
	})
	t.Logf("new leader after %s, starts accepted after %s; the disk hung for %s, healthy again after %s",
		replaced.Round(time.Millisecond), accepted.Round(time.Millisecond), hang.Round(time.Millisecond),
		healed.Round(time.Millisecond))
	if next.Term <= before.Term || after.Term != next.Term || after.Leader != next.Leader {
		t.Errorf("%s led term %d, then %s led %d, and after the disk recovered %s leads %d",
			first.Name, before.Term, next.Leader.Name, next.Term, after.Leader.Name, after.Term)
	}
	for _, n := range c.Nodes() {
		listedBy(t, n, instances)
	}
	for id, i := range instances {
		if i.Name == "steady" {
			tickedAllTheWhile(t, first, id, hung, hung.Add(hang))
		}
	}
	mustRunOn(t, first, others[0])
	mustRunOn(t, others[0], first)
}

// Raft itself panics if it can't store its term.
func TestVoterWithReadOnlyDiskLeavesRaftAndKeepsRunning(t *testing.T) {
	if err := rig.CanSpoilDisks(t); err != nil {
		t.Skip(err)
	}
	t.Parallel()
	c := product.Form(t, 4)
	waitVoters(t, c, 3)
	c.Any().Run("--name", "steady", "--count", "8", "--restart", "always", actor(t), "--", "forever")
	first := c.Leader()
	disk, err := first.LockDisk()
	if err != nil {
		t.Fatal(err)
	}
	other := c.Followers()[0]
	// This is a write that changes nothing. The next leader completes it.
	if r := other.CLI("node", "resume", "--timeout", "60s", other.Name); r.Code != 0 {
		t.Error(r.Err())
	}
	rig.Wait(t, "the fourth node to replace the voter", 40*time.Second, func() error {
		status, err := other.TryStatus()
		if err == nil && (len(status.Voters) != 3 || slices.Contains(status.Voters, first.Name)) {
			err = fmt.Errorf("the voters are %v", status.Voters)
		}
		return err
	})
	for _, i := range waitRunning(t, first, "steady", 8) {
		if i.Restarts != 0 {
			t.Errorf("%s on %s restarted %d times", i.InstanceID, i.NodeName, i.Restarts)
		}
	}
	other.Kill() // only the first leader can replace it
	disk.Repair()
	rig.Wait(t, "the voter to return", 40*time.Second, func() error {
		status, err := first.TryStatus()
		if err == nil && (len(status.Voters) != 3 || !slices.Contains(status.Voters, first.Name)) {
			err = fmt.Errorf("the voters are %v", status.Voters)
		}
		return err
	})
}

func TestVoterWithADamagedLogGetsTheMetadataAgain(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	c.Any().Run("--name", "steady", "--count", "3", "--restart", "always", actor(t), "--", "forever")
	n := c.Followers()[0]
	n.Kill()
	file := filepath.Join(n.DataDir, "raft.db")
	if err := os.Truncate(file, int64(2*os.Getpagesize())); err != nil { // the rest may be unused
		t.Fatal(err)
	}
	n.Restart()
	c.WaitFormed(3)
	rig.WaitReady(t, n)
	if !strings.Contains(n.Log(), file+" is damaged") {
		t.Error("the log doesn't name the file")
	}
	waitRunning(t, n, "steady", 3)
}

// listedBy waits until a node lists exactly these instances, unchanged since their start.
func listedBy(t *testing.T, n *rig.Node, started map[string]rig.Instance) {
	t.Helper()
	rig.Wait(t, "the instances to be listed by "+n.Name, 20*time.Second, func() error {
		listed, err := n.TryPS("-a")
		if err != nil {
			return err
		}
		return sameInstances(listed, started)
	})
}

// within returns the value received from done, or an error after the deadline.
func within(deadline time.Duration, done <-chan error) error {
	timer := time.NewTimer(deadline)
	defer timer.Stop()
	select {
	case err := <-done:
		return err
	case <-timer.C:
		return fmt.Errorf("no answer after %s", deadline)
	}
}
