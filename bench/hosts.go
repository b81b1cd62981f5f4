package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// joinPause is the time between two joins.
	joinPause = 1100 * time.Millisecond
	// hostsStep is the number of nodes that join between two measurements.
	hostsStep = 20
	// joinedMost is how long the last join may take. A cluster that needs twice as long has collapsed.
	joinedMost = 15 * time.Second
	// idleMost is how much CPU all idle nodes together may use, in percent of a core.
	idleMost = 60.0
	// tinyInstances is the number of instances on all nodes together.
	tinyInstances = 1000
	// spinners is the number of busy processes that compete with the nodes.
	spinners = 256
)

// manyHosts measures a growing cluster of real nodes, which share this machine, and what the loss
// of many of them does to it.
func manyHosts(b *bench) {
	h := newHosts(b)
	for len(h.Nodes()) < b.hosts {
		if !h.grow(min(len(h.Nodes())+hostsStep, b.hosts), joinPause) {
			return
		}
		h.measureIdle()
	}
	h.measureNodes()
	h.startTiny()

	leader, lost := h.Leader(), h.ordinary()[:10]
	h.kill(append(lost, leader)...)
	accused := map[string]bool{}
	what := fmt.Sprintf("leader and 10 other nodes killed until all of %d instances run elsewhere", tinyInstances)
	within(b, what, 15*time.Second, func() error {
		if err := h.accuse(accused); err != nil {
			return err
		}
		return h.placed()
	})
	b.reportNone("living nodes that were declared dead meanwhile", float64(len(accused)))
}

// crowdedHosts measures a cluster that nodes join twice as fast.
func crowdedHosts(b *bench) {
	h := newHosts(b)
	if h.grow(b.hosts, joinPause/2) {
		h.measureIdle()
	}
}

// restartedHosts measures how a cluster recovers when all nodes lose power and get it back at once.
func restartedHosts(b *bench) {
	h := newHosts(b)
	if !h.grow(b.hosts, joinPause) {
		return
	}
	h.startTiny()
	h.kill(h.Nodes()...)
	for _, n := range h.Nodes() {
		n.Restart()
	}
	what := fmt.Sprintf("%d killed nodes started at once until all are healthy", b.hosts)
	if within(b, what, time.Minute, h.healthy) {
		within(b, fmt.Sprintf("and until all of %d instances run once", tinyInstances), time.Minute, h.placed)
		h.measureIdle()
	}
}

// starvedHosts measures how a cluster recovers after it had too little CPU time for a minute.
func starvedHosts(b *bench) {
	h := newHosts(b)
	if !h.grow(b.hosts, joinPause) {
		return
	}
	h.startTiny()
	needed := h.measureIdle()
	before, began := h.cpuTime(), time.Now()
	h.starve(time.Minute)
	report(b, "CPU that the nodes got for a minute, compared to what they need", h.share(before, began)/needed, 0.1, "times")
	what := fmt.Sprintf("end of the load until all nodes are healthy and all of %d instances run once", tinyInstances)
	within(b, what, 30*time.Second, func() error {
		if err := h.healthy(); err != nil {
			return err
		}
		return h.placed()
	})
}

// hosts is a cluster of many real nodes.
type hosts struct {
	*rig.Cluster

	b *bench
}

func newHosts(b *bench) *hosts { return &hosts{Cluster: b.product.New(b), b: b} }

// grow starts nodes at regular intervals until the cluster has the given size, and reports whether
// it is healthy then.
func (h *hosts) grow(size int, pause time.Duration) bool {
	before, began := h.cpuTime(), time.Now()
	tick := time.NewTicker(pause)
	defer tick.Stop()
	first := len(h.Nodes()) + 1
	for i := first; i <= size; i++ {
		n := h.Node(fmt.Sprintf("n%d", i))
		if i == 1 {
			n.Start()
		} else {
			n.Start("--join", h.Nodes()[0].IP)
		}
		<-tick.C
	}
	report(h.b, fmt.Sprintf("CPU of all nodes while nodes %d to %d join", first, size), h.share(before, began), 0, "% of a core")
	return within(h.b, fmt.Sprintf("last join until all %d nodes are healthy", size), joinedMost, h.healthy)
}

// measureIdle reports and returns the CPU time that all nodes use together, in percent of a core.
func (h *hosts) measureIdle() float64 {
	settle(10 * time.Second) // the cluster is busy at first
	before, began := h.cpuTime(), time.Now()
	settle(20 * time.Second)
	used := h.share(before, began)
	report(h.b, fmt.Sprintf("CPU of %d idle nodes together", len(h.Running())), used, idleMost, "% of a core")
	return used
}

// measureNodes reports the memory and the connections of single nodes.
func (h *hosts) measureNodes() {
	var rss, connections []float64
	for _, n := range h.ordinary() {
		rss = append(rss, float64(h.b.rss(n))/mib)
		open, err := n.Connections()
		if err != nil {
			h.b.Fatal(err)
		}
		connections = append(connections, float64(open))
	}
	report(h.b, "memory (RSS) of an ordinary node, largest", slices.Max(rss), 0, "MiB")
	report(h.b, "memory (RSS) of the leader", float64(h.b.rss(h.Leader()))/mib, 0, "MiB")
	report(h.b, "TCP connections of an ordinary node, most", slices.Max(connections), 0, "")
}

// startTiny measures how long it takes to start many instances. All nodes have their module.
func (h *hosts) startTiny() {
	small := h.b.small()
	for range len(h.Running()) { // one after another, because all nodes share the cores that compile
		h.Any().Run("--name", "warm", "--memory", "8MiB", "--timeout", "60s", small, "--", "forever")
	}
	stopAll(h.b, h.Cluster, "warm")
	began := time.Now()
	h.Any().Run("--name", "tiny", "--count", fmt.Sprint(tinyInstances), "--restart", "always", "--memory", "1MiB",
		"--timeout", "60s", small, "--", "forever")
	report(h.b, fmt.Sprintf("start of %d instances on %d nodes", tinyInstances, len(h.Running())), time.Since(began),
		3*time.Second, "")
}

// ordinary returns the running nodes that are not voters.
func (h *hosts) ordinary() []*rig.Node {
	voters := h.Any().Status().Voters
	return slices.DeleteFunc(h.Running(), func(n *rig.Node) bool { return slices.Contains(voters, n.Name) })
}

// kill kills nodes at the same time.
func (h *hosts) kill(nodes ...*rig.Node) {
	for _, n := range nodes {
		n.Signal(syscall.SIGKILL)
	}
	for _, n := range nodes {
		n.Kill() // waits for the process to exit
	}
}

// starve makes busy processes compete with the nodes, which have the lowest priority meanwhile.
func (h *hosts) starve(d time.Duration) {
	h.schedule("--idle")
	defer h.schedule("--other")
	var load errgroup.Group
	for range spinners {
		load.Go(func() error {
			// timeout ends them even if this process dies
			return exec.Command("timeout", fmt.Sprint(d.Seconds()), "sh", "-c", "while :; do :; done").Run()
		})
	}
	var exit *exec.ExitError
	if err := load.Wait(); !errors.As(err, &exit) || exit.ExitCode() != 124 { // the exit code of timeout
		h.b.Fatalf("busy processes: %v", err)
	}
}

// schedule sets the scheduling policy of all nodes.
func (h *hosts) schedule(policy string) {
	for _, n := range h.Running() {
		if out, err := exec.Command("chrt", "--all-tasks", policy, "--pid", "0", fmt.Sprint(n.PID())).CombinedOutput(); err != nil {
			h.b.Fatalf("chrt %s: %v: %s", policy, err, out)
		}
	}
}

// cpuTime returns the CPU time used by all running nodes.
func (h *hosts) cpuTime() (sum time.Duration) {
	for _, n := range h.Running() {
		sum += h.b.cpuTime(n)
	}
	return sum
}

// share returns the CPU usage since an earlier cpuTime, in percent of a core.
func (h *hosts) share(before time.Duration, began time.Time) float64 {
	return 100 * float64(h.cpuTime()-before) / float64(time.Since(began))
}

// healthy returns an error unless all running nodes follow the same leader, which considers all of
// them alive.
func (h *hosts) healthy() error {
	running := h.Running()
	leader := ""
	for _, n := range running {
		var status *pb.GetClusterStatusResponse
		err := call(n, func(ctx context.Context, client pb.ControlPlaneServiceClient) (err error) {
			status, err = client.GetClusterStatus(ctx, &pb.GetClusterStatusRequest{})
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", n.Name, err)
		}
		if leader == "" {
			leader = status.GetLeaderName()
		}
		switch alive := int(status.GetMembers()["alive"]); {
		case status.GetLeaderName() != leader:
			return fmt.Errorf("%s follows %s instead of %s", n.Name, status.GetLeaderName(), leader)
		case status.GetRecovering():
			return fmt.Errorf("the leader %s is recovering", leader)
		case alive != len(running):
			return fmt.Errorf("%d of %d nodes are alive", alive, len(running))
		case len(running) >= 3 && len(status.GetVoters()) != 3:
			return fmt.Errorf("the voters are %v", status.GetVoters())
		}
	}
	return nil
}

// accuse adds the living nodes that the cluster considers dead.
func (h *hosts) accuse(accused map[string]bool) error {
	return call(h.Any(), func(ctx context.Context, client pb.ControlPlaneServiceClient) error {
		list, err := client.ListMembers(ctx, &pb.ListMembersRequest{})
		for _, m := range list.GetMembers() {
			if m.GetState() == "dead" && h.Get(m.GetName()).Runs() {
				accused[m.GetName()] = true
			}
		}
		return err
	})
}

// placed returns an error unless each tiny instance runs on exactly one running node.
func (h *hosts) placed() error {
	listed := 0
	err := call(h.Any(), func(ctx context.Context, client pb.ControlPlaneServiceClient) error {
		stream, err := client.ListInstances(ctx, &pb.ListInstancesRequest{Name: "tiny", All: true})
		if err != nil {
			return err
		}
		for {
			page, err := stream.Recv()
			if errors.Is(err, io.EOF) {
				return nil
			}
			if err != nil {
				return err
			}
			for _, i := range page.GetInstances() {
				if i.GetStatus() != pb.InstanceStatus_INSTANCE_STATUS_RUNNING || !h.Get(i.GetNodeName()).Runs() {
					return fmt.Errorf("%s is %s on %s", i.GetInstanceId(), i.GetStatus(), i.GetNodeName())
				}
			}
			listed += len(page.GetInstances())
		}
	})
	if err == nil {
		err = rig.Want("number of listed instances", listed, tinyInstances)
	}
	if err != nil {
		return err
	}
	running := 0.0 // according to the nodes themselves
	for _, n := range h.Running() {
		own, err := n.Metric(`wasmatrix_instances{status="running"}`)
		if err != nil {
			return err
		}
		running += own
	}
	return rig.Want("number of instances that run on the nodes", running, tinyInstances)
}

// call calls a node. Starting the command line so often would slow down the nodes.
func call(n *rig.Node, do func(context.Context, pb.ControlPlaneServiceClient) error) error {
	conn, err := n.Connect()
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	return do(ctx, pb.NewControlPlaneServiceClient(conn))
}

// within reports how long it takes until a condition is met, and whether that happens at all. It
// stops waiting at twice the limit.
func within(b *bench, what string, most time.Duration, condition func() error) bool {
	began := time.Now()
	if err := rig.Poll(2*most, condition); err != nil {
		b.add(row{what: what, result: fmt.Sprintf("not after %s: %v", 2*most, err), target: "≤ " + show(most, ""), missed: true})
		return false
	}
	report(b, what, time.Since(began), most, "")
	return true
}
