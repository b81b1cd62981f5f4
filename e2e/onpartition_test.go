//go:build all && linux

package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// How often guests print. An overlap of two copies that is shorter goes unnoticed. A drain
	// moves instances within milliseconds, so its test needs the finer one.
	normalTick = 50 * time.Millisecond
	fineTick   = time.Millisecond
	// Instances started with --on-partition stop need a lease, which lasts 4 s and is renewed every
	// second (LeaseLength in controlplane/instances/leases.go).
	shorterThanLease = 1500 * time.Millisecond
	longerThanLease  = 5 * time.Second
)

// The scenarios share a cluster. Each starts its own instances and leaves the cluster healthy.
//
//test:long
func TestOnPartitionStop(t *testing.T) {
	t.Parallel()
	network, err := rig.NewNetwork(t, 5)
	if err != nil {
		t.Skip(err)
	}
	// The drain may move a script. It timed out while the next node compiled the engine.
	c := product.WithJavaScript(t).FormOn(t, network.Hosts())
	waitVoters(t, c, 3)
	t.Run("LeaseIsRenewed", func(t *testing.T) { leaseIsRenewed(t, c) })
	t.Run("ShortCutStopsNothing", func(t *testing.T) { shortCutStopsNothing(t, c, network) })
	t.Run("FailoverStopsNothing", func(t *testing.T) { failoverStopsNothing(t, c) })
	t.Run("IsolatedNodeStopsInstancesBeforeTheyStartElsewhere", func(t *testing.T) { isolatedNodeStopsFirst(t, c, network) })
	t.Run("IsolatedWorkerEndsItsJobBeforeItStartsElsewhere", func(t *testing.T) { isolatedWorkerEndsFirst(t, c, network) })
	t.Run("DrainStopsInstancesBeforeTheyStartElsewhere", func(t *testing.T) { drainStopsFirst(t, c) })
}

func leaseIsRenewed(t *testing.T, c *rig.Cluster) {
	t.Helper()
	started := startTicking(t, c, "renewed", "stop", normalTick)
	rig.Hold(t, "running beyond the first lease", longerThanLease, func() error { return unchanged(c, started) })
}

func shortCutStopsNothing(t *testing.T, c *rig.Cluster, network *rig.Network) {
	t.Helper()
	started := startTicking(t, c, "short-cut", "stop", normalTick)
	isolated := c.Followers()[0]
	defer network.Heal() // also if the test fails, for the next scenario
	network.Cut([]*rig.Node{isolated}, without(c.Nodes(), isolated))
	rig.Hold(t, "running while isolated", shorterThanLease, func() error {
		ids, err := runsOn(isolated)
		if err != nil {
			return err
		}
		for id, i := range started {
			if i.NodeName == isolated.Name && !slices.Contains(ids, id) {
				return fmt.Errorf("%s stopped on %s", id, isolated.Name)
			}
		}
		return nil
	})
	network.Heal()
	waitOneCluster(t, c)
	if err := unchanged(c, started); err != nil {
		t.Error(err)
	}
}

func failoverStopsNothing(t *testing.T, c *rig.Cluster) {
	t.Helper()
	started := startTicking(t, c, "failover", "stop", normalTick)
	killed := c.Leader()
	maps.DeleteFunc(started, func(_ string, i rig.Instance) bool { return i.NodeName == killed.Name })
	killed.Kill()
	rig.Wait(t, "another leader", 20*time.Second, func() error {
		status, err := c.Any().TryStatus()
		if err == nil && (status.Leader.Name == killed.Name || status.Recovering) {
			err = fmt.Errorf("%s leads, recovering %t", status.Leader.Name, status.Recovering)
		}
		return err
	})
	killed.Restart()
	waitOneCluster(t, c)
	waitVoters(t, c, 3)
	if err := unchanged(c, started); err != nil {
		t.Error(err)
	}
}

// Instances started with --on-partition keep are there for comparison: they keep running on both
// sides.
func isolatedNodeStopsFirst(t *testing.T, c *rig.Cluster, network *rig.Network) {
	t.Helper()
	stop, keep := startTicking(t, c, "isolated-stop", "stop", normalTick), startTicking(t, c, "isolated-keep", "keep", normalTick)
	followers := c.Followers()
	isolated := followers[len(followers)-1] // a second cut of the first follower would set it aside
	rest := without(c.Nodes(), isolated)
	elsewhere := func(_ string, i rig.Instance) bool { return i.NodeName != isolated.Name }
	maps.DeleteFunc(stop, elsewhere)
	maps.DeleteFunc(keep, elsewhere)
	if len(stop) == 0 || len(keep) == 0 {
		t.Fatalf("%d and %d instances run on %s, want some of each", len(stop), len(keep), isolated.Name)
	}
	outputs := map[string]*output{}
	for id := range stop {
		outputs[id] = followOutput(t, isolated, id)
	}
	for id := range keep {
		outputs[id] = followOutput(t, isolated, id)
	}

	cut := time.Now()
	defer network.Heal() // also if the test fails, for the next scenario
	network.Cut([]*rig.Node{isolated}, rest)
	rig.Wait(t, "the instances to run elsewhere", time.Minute, func() error {
		listed, err := rest[0].TryPS()
		if err != nil {
			return err
		}
		now := byID(listed)
		for id := range outputs {
			if i := now[id]; i.Status != "running" || i.NodeName == isolated.Name {
				return fmt.Errorf("%s (%s) is %q on %s: %s", id, i.Name, i.Status, i.NodeName, i.LastError)
			}
		}
		return nil
	})
	for id := range stop {
		ranFirstHere(t, outputs[id], c.Get(rest[0].Inspect(id).NodeName), id)
	}
	for id := range keep {
		rig.Wait(t, "new output of "+id, 10*time.Second, func() error {
			if since := time.Since(outputs[id].newest()); since > time.Second {
				return fmt.Errorf("%s printed nothing on %s for %s, %s after the cut", id, isolated.Name, since, time.Since(cut))
			}
			return nil
		})
	}

	network.Heal()
	waitOneCluster(t, c)
	rig.Wait(t, "each instance to run once, elsewhere", 30*time.Second, func() error {
		nodes, err := runningNodes(c)
		if err != nil {
			return err
		}
		for id := range outputs {
			if on := nodes[id]; on == "" || on == isolated.Name {
				return fmt.Errorf("%s runs on %q", id, on)
			}
		}
		return nil
	})
}

func isolatedWorkerEndsFirst(t *testing.T, c *rig.Cluster, network *rig.Network) {
	t.Helper()
	source := newScriptProject(t).write("worker.js", `export default {
  async queue({ messages: [job] }) {
    if (job.attempts > 1) return console.log('again');
    for (;;) await new Promise((go) => setTimeout(() => go(console.log('tick')), 20));
  },
};`)
	workers := c.Any().Run("--name", "worker", "--queue", "mail", "--count", "2", "--on-partition", "stop",
		"--timeout", "2m", source)
	c.Any().JSON(new(any), "queue", "send", "mail", "job")
	awaitLogs(t, c.Any(), "worker", "tick")
	if len(c.Any().Logs(workers[0].InstanceID)) == 0 {
		slices.Reverse(workers)
	}
	isolated, other := c.Get(workers[0].NodeName), c.Get(workers[1].NodeName)
	ticks := followOutput(t, isolated, workers[0].InstanceID)
	defer network.Heal() // also if the test fails, for the next scenario
	network.Cut([]*rig.Node{isolated}, without(c.Nodes(), isolated))
	var again time.Time
	rig.Wait(t, "the job to start elsewhere", time.Minute, func() error {
		var lines []rig.LogEntry
		if err := other.TryJSON(&lines, "logs", workers[1].InstanceID); err != nil {
			return err
		}
		// If the isolated node led the databases, the agent first says that it can't get jobs.
		at := slices.IndexFunc(lines, func(e rig.LogEntry) bool { return e.Line == "again" })
		if at < 0 {
			return fmt.Errorf("the other worker has printed only %v", lines)
		}
		again = lines[at].Time
		return nil
	})
	rig.Hold(t, "the first attempt to be over", time.Second, func() error {
		if last := ticks.newest(); last.IsZero() || !last.Before(again) {
			return fmt.Errorf("the job ran on %s until %s, and began on %s at %s", isolated.Name, last, other.Name, again)
		}
		return nil
	})
	network.Heal()
	waitOneCluster(t, c)
}

func drainStopsFirst(t *testing.T, c *rig.Cluster) {
	t.Helper()
	started := startTicking(t, c, "drained", "stop", fineTick)
	// A node that was cut off twice is set aside, and has got no instance.
	followers, hosts := c.Followers(), map[string]bool{}
	for _, i := range started {
		hosts[i.NodeName] = true
	}
	drained := followers[max(0, slices.IndexFunc(followers, func(n *rig.Node) bool { return hosts[n.Name] }))]
	via := without(c.Nodes(), drained)[0]
	maps.DeleteFunc(started, func(_ string, i rig.Instance) bool { return i.NodeName != drained.Name })
	if len(started) == 0 {
		t.Fatalf("no instance runs on %s", drained.Name)
	}
	outputs := map[string]*output{}
	for id := range started {
		outputs[id] = followOutput(t, drained, id)
	}
	if r := via.CLI("node", "drain", "--timeout", "2m", drained.Name); r.Code != 0 {
		t.Fatal(r.Err())
	}
	for id := range started {
		if i := via.Inspect(id); i.NodeName == drained.Name || i.Status != "running" {
			t.Fatalf("after the drain, %s is %s on %s", id, i.Status, i.NodeName)
		}
		outputs[id].waitEnd(t)
		ranFirstHere(t, outputs[id], c.Get(via.Inspect(id).NodeName), id)
	}
	if r := via.CLI("node", "resume", drained.Name); r.Code != 0 {
		t.Fatal(r.Err())
	}
}

// startTicking starts two instances for each node, which print at every tick.
func startTicking(t *testing.T, c *rig.Cluster, name, onPartition string, tick time.Duration) map[string]rig.Instance {
	t.Helper()
	return byID(c.Any().Run("--name", name, "--count", fmt.Sprint(2*len(c.Nodes())), "--restart", "always",
		"--on-partition", onPartition,
		actor(t), "--", "tick", fmt.Sprint(tick.Milliseconds())))
}

// unchanged returns an error if an instance moved, restarted or ended.
func unchanged(c *rig.Cluster, started map[string]rig.Instance) error {
	listed, err := c.Any().TryPS()
	if err != nil {
		return err
	}
	now := byID(listed)
	maps.DeleteFunc(now, func(id string, _ rig.Instance) bool { _, ours := started[id]; return !ours })
	return sameFacts(now, started)
}

// ranFirstHere checks that an instance printed its last line on the followed node before its first
// line on the next one.
func ranFirstHere(t *testing.T, here *output, next *rig.Node, id string) {
	t.Helper()
	there := followOutput(t, next, id)
	rig.Wait(t, "output on "+next.Name, 10*time.Second, func() error { return rig.Want("silent", there.newest().IsZero(), false) })
	began, ended := there.first, here.newest()
	t.Logf("%s: %s without the instance during the move", id, began.Sub(ended).Round(time.Millisecond))
	if ended.IsZero() || !ended.Before(began) {
		t.Errorf("%s started elsewhere at %s, but ran here until %s", id, began, ended)
	}
}

func without(nodes []*rig.Node, one *rig.Node) (others []*rig.Node) {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *rig.Node) bool { return n == one })
}

// output records when an instance printed on one node.
type output struct {
	ended chan struct{} // closed at the end of the output
	first time.Time     // final once last is set

	mu   sync.Mutex // guards last
	last time.Time
}

// followOutput follows the output of an instance on one node. Cuts don't affect the node's
// socket.
func followOutput(t *testing.T, n *rig.Node, id string) *output {
	t.Helper()
	conn, err := n.Connect()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	req := &pb.StreamLogsRequest{InstanceId: id, Follow: true}
	stream, err := pb.NewNodeAgentServiceClient(conn).StreamLogs(ctx, req)
	if err != nil {
		t.Fatal(err)
	}
	o := &output{ended: make(chan struct{})}
	go func() {
		defer close(o.ended)
		for {
			logs, err := stream.Recv()
			if err != nil {
				if ctx.Err() == nil && !errors.Is(err, io.EOF) && status.Code(err) != codes.NotFound {
					t.Errorf("follow %s on %s: %v", id, n.Name, err)
				}
				return
			}
			o.note(logs.GetEntries())
		}
	}()
	t.Cleanup(func() {
		cancel()
		<-o.ended
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	})
	return o
}

func (o *output) note(entries []*pb.LogEntry) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, e := range entries {
		if strings.HasPrefix(string(e.GetLine()), "tick") {
			if o.last = e.GetTime().AsTime(); o.first.IsZero() {
				o.first = o.last
			}
		}
	}
}

// newest returns when the instance last printed.
func (o *output) newest() time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.last
}

// waitEnd waits until the output has ended, so that newest is final.
func (o *output) waitEnd(t *testing.T) {
	t.Helper()
	select {
	case <-o.ended:
	case <-time.After(10 * time.Second):
		t.Fatal("the instance still prints on its old node")
	}
}
