//go:build all && linux

package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// badFor is how long links are slow. Without tolerance for slow links, a node would be declared
	// lost within 6 s.
	badFor = 10 * time.Second
	// cutFor is how long one direction is cut: enough to declare the node lost, and for it to
	// request votes.
	cutFor = 8 * time.Second
)

// badLink loses 10% of the packets in either direction, and delays the rest.
var badLink = rig.Weather{Delay: 200 * time.Millisecond, Lost: 10, Doubled: 2, HeldUp: 5}

func slowLinksAndOneWayCutsCauseNoElectionAndNoDuplicate(t *testing.T) { //nolint:thelper // a test
	network, err := rig.NewNetwork(t, 5)
	if err != nil {
		t.Skip(err)
	}
	c := product.FormOn(t, network.Hosts())
	waitVoters(t, c, 3)
	for _, n := range c.Nodes() {
		mustRunOn(t, c.Any(), n)
	}
	began := c.Leader().Status()
	voter, agents := ofRoles(t, c)
	t.Logf("leader %s, follower %s, non-voters %s", began.Leader.Name, voter.Name, names(agents))
	before := byID(c.Any().PS("-a"))

	load := startLoad(c, actor(t))
	var restores []func()
	for i, n := range []*rig.Node{voter, agents[0]} {
		w := badLink
		w.Seed = uint64(i)
		restores = append(restores, network.Slow(n, w))
	}
	rig.Hold(t, "slow links change nothing", badFor, func() error {
		now, err := agents[1].TryPS("-a")
		if err != nil {
			return err
		}
		listed := byID(now)
		for id, was := range before {
			if i := listed[id]; i.Status != "running" || i.Generation != was.Generation || i.NodeID != was.NodeID {
				return fmt.Errorf("%s was in generation %d on %s and is %s in %d on %s", id, was.Generation,
					was.NodeName, i.Status, i.Generation, i.NodeName)
			}
		}
		return sameLeader(agents[1], began)
	})
	for _, e := range agents[1].Events() {
		if e.Type == "node.lost" {
			t.Errorf("%s was declared lost at %s because of a slow link", e.Name, e.Time)
		}
	}
	for _, restore := range restores {
		restore()
	}

	for _, inward := range []bool{true, false} {
		from, to := []*rig.Node{voter}, without(c.Nodes(), voter)
		if inward {
			from, to = to, from
		}
		network.CutOneWay(from, to)
		rig.Hold(t, fmt.Sprintf("the leader stays during a one-way cut, inward: %t", inward), cutFor, func() error {
			return sameLeader(agents[1], began)
		})
		network.Heal()
		waitOneCluster(t, c)
		if err := sameLeader(voter, began); err != nil {
			t.Errorf("after a one-way cut, inward %t: %v", inward, err)
		}
	}

	started, err := load()
	if err != nil {
		t.Error(err)
	}
	t.Logf("%d starts", len(started))
	if len(started) < 20 {
		t.Errorf("%d starts are too few for a result", len(started))
	}
	rig.Wait(t, "each instance to run exactly once", 30*time.Second, func() error {
		runs, err := runningNodes(c)
		if err != nil {
			return err
		}
		for _, id := range started {
			if runs[id] == "" {
				return fmt.Errorf("%s was started, but doesn't run", id)
			}
		}
		return rig.Want("running instances", len(runs), len(started)+len(before))
	})
}

// ofRoles returns a follower and the nodes that are not voters.
func ofRoles(t *testing.T, c *rig.Cluster) (voter *rig.Node, agents []*rig.Node) {
	t.Helper()
	for name, m := range c.Any().Members() {
		switch m.Role {
		case "voter":
			voter = c.Get(name)
		case "agent":
			agents = append(agents, c.Get(name))
		}
	}
	if voter == nil || len(agents) != 2 {
		t.Fatalf("follower %v, non-voters %s; want one and two", voter, names(agents))
	}
	return voter, agents
}

// sameLeader returns an error if a node reports another leader or term.
func sameLeader(n *rig.Node, began rig.Status) error {
	status, err := n.TryStatus()
	if err != nil {
		return err
	}
	if status.Leader != began.Leader || status.Term != began.Term {
		return fmt.Errorf("the leader was %s in term %d, and now is %s in %d", began.Leader.Name, began.Term,
			status.Leader.Name, status.Term)
	}
	return nil
}

// startLoad starts instances through all nodes in turn, with retries, until the returned function
// is called. That function returns the ids of all instances, and an error if a start failed.
func startLoad(c *rig.Cluster, module string) (stop func() ([]string, error)) {
	ctx, cancel := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	var mu sync.Mutex // guards started and failed
	var started []string
	var failed error
	for client := range 2 {
		clients.Go(func() {
			for at := client; ctx.Err() == nil; at++ {
				id := uuid.Must(uuid.NewV7()).String()
				err := startUntilAcknowledged(c, at, module, id)
				mu.Lock()
				started, failed = append(started, id), errors.Join(failed, err)
				mu.Unlock()
				pauseFor(ctx, 200*time.Millisecond)
			}
		})
	}
	return func() ([]string, error) {
		cancel()
		clients.Wait()
		return started, failed
	}
}

func startUntilAcknowledged(c *rig.Cluster, at int, module, id string) error {
	var last error
	for try := range 5 {
		via := c.Nodes()[(at+try)%len(c.Nodes())]
		if _, last = via.TryRun("--name", "load", "--restart", "always", "--instance-id", id, "--timeout", "10s",
			module, "--", "forever"); last == nil {
			return nil
		}
	}
	return fmt.Errorf("start %s: %w", id, last)
}

// runningNodes returns which node runs each instance, or an error if two nodes run the same one. It
// asks every agent.
func runningNodes(c *rig.Cluster) (map[string]string, error) {
	nodes := map[string]string{}
	for _, n := range c.Nodes() {
		ids, err := runsOn(n)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", n.Name, err)
		}
		for _, id := range ids {
			if other := nodes[id]; other != "" {
				return nil, fmt.Errorf("%s runs on both %s and %s", id, other, n.Name)
			}
			nodes[id] = n.Name
		}
	}
	return nodes, nil
}

// runsOn returns the ids of the instances that a node's agent runs. Cuts don't affect the node's
// socket.
func runsOn(n *rig.Node) (ids []string, err error) {
	conn, err := n.Connect()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	stream, err := pb.NewNodeAgentServiceClient(conn).ListInstances(ctx, &pb.NodeAgentServiceListInstancesRequest{})
	if err != nil {
		return nil, err
	}
	for {
		page, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return ids, nil
		}
		if err != nil {
			return nil, err
		}
		for _, i := range page.GetInstances() {
			if i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_RUNNING {
				ids = append(ids, i.GetInstanceId())
			}
		}
	}
}

// A voter refused a token that `token create` had just returned, because the token was on its way.
func TestNewTokenWorksAtOnceOnASlowVoter(t *testing.T) {
	t.Parallel()
	network, err := rig.NewNetwork(t, 3)
	if err != nil {
		t.Skip(err)
	}
	c := product.FormOn(t, network.Hosts())
	waitVoters(t, c, 3)
	rig.WaitReady(t, c.Nodes()...)
	leader, slow := c.Leader(), c.Followers()[0]
	network.Slow(slow, rig.Weather{Delay: 100 * time.Millisecond})
	var created struct{ Token string }
	leader.JSON(&created, "token", "create", "--name", "new")
	if err := slow.CLIAs(created.Token, "ps").Err(); err != nil {
		t.Fatal(err)
	}
}

//test:long
func TestLeaderThatIsFarFromTheOtherVotersHandsOver(t *testing.T) {
	t.Parallel()
	network, err := rig.NewNetwork(t, 3)
	if err != nil {
		t.Skip(err)
	}
	c := product.FormOn(t, network.Hosts())
	waitVoters(t, c, 3)
	far := c.Leader()
	network.Slow(far, rig.Weather{Delay: 25 * time.Millisecond})
	rig.Wait(t, "a handover for the distance", 5*time.Minute, func() error {
		if !strings.Contains(far.Log(), "its round trip to a majority takes") {
			return errors.New("the leader has logged none")
		}
		return rig.Want("whether "+far.Name+" leads", c.Leader() == far, false)
	})
}
