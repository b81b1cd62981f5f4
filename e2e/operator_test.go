//go:build all

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// recovered is the output of operator recover.
type recovered struct {
	Name       string   `json:"name"`
	Generation uint64   `json:"quorum_generation"`
	Term       uint64   `json:"term"`
	LastIndex  uint64   `json:"last_index"`
	GivenUp    []string `json:"given_up"`
	Survivors  []string `json:"survivors"`
	Done       bool     `json:"done"`
}

// raftServer is a row of operator raft ls.
type raftServer struct {
	Name       string  `json:"name"`
	NodeID     string  `json:"node_id"`
	RPCAddr    string  `json:"rpc_addr"`
	Role       string  `json:"role"`
	State      string  `json:"state"`
	LastIndex  *uint64 `json:"last_index"`
	Generation *uint64 `json:"quorum_generation"`
}

// loseQuorum kills all voters except one follower, and returns that follower and the killed nodes.
func loseQuorum(t *testing.T, c *rig.Cluster) (left *rig.Node, dead []*rig.Node) {
	t.Helper()
	leader := c.Leader()
	voters := c.Any().Status().Voters
	for _, n := range c.Nodes() {
		if slices.Contains(voters, n.Name) && n != leader && left == nil {
			left = n
		}
	}
	for _, n := range c.Nodes() {
		if slices.Contains(voters, n.Name) && n != left {
			n.Kill()
			dead = append(dead, n)
		}
	}
	return left, dead
}

// recoverOn creates a new quorum on n. It waits for the dry run to succeed, because recover is
// rejected until the dead nodes have been detected.
func recoverOn(t *testing.T, n *rig.Node, flags ...string) recovered {
	t.Helper()
	command := append([]string{"operator", "recover"}, flags...)
	rig.Wait(t, "a successful dry run of recover", time.Minute, func() error {
		r := n.CLI(command...)
		if e := r.Reported(); r.Code == 0 || e == nil || !strings.Contains(e.Message, "nothing was changed") {
			return fmt.Errorf("exit code %d, %s", r.Code, r.Stderr)
		}
		return nil
	})
	var did recovered
	n.JSON(&did, append(command, "--yes")...)
	return did
}

func raftServers(t *testing.T, n *rig.Node) map[string]raftServer {
	t.Helper()
	var list []raftServer
	n.JSON(&list, "operator", "raft", "ls")
	all := map[string]raftServer{}
	for _, s := range list {
		all[s.Name] = s
	}
	return all
}

// untouched returns an error if an instance changed whose node is not gone.
func untouched(now, before map[string]rig.Instance, gone []*rig.Node) error {
	for id, was := range before {
		if slices.ContainsFunc(gone, func(n *rig.Node) bool { return n.Name == was.NodeName }) {
			continue
		}
		is := now[id]
		if is.Status != "running" || is.NodeName != was.NodeName || is.Restarts != was.Restarts ||
			is.Generation != was.Generation ||
			is.StartedAt == nil || !is.StartedAt.Equal(*was.StartedAt) {
			return fmt.Errorf("instance %s was %+v and is %+v", id, was, is)
		}
	}
	return nil
}

// After a power cut, somebody has to know which hosts to start. Raft doesn't know its own log until
// it has a leader, so the voters were listed without names.
func TestVotersThatAreMissingAfterAPowerCutHaveNames(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	up := c.Nodes()[1]
	rig.Wait(t, "all nodes to be in the log of "+up.Name, 20*time.Second, func() error {
		joined := 0
		for _, e := range up.Events() {
			if e.Type == "node.joined" {
				joined++
			}
		}
		ls := raftServers(t, up)
		own, newest := ls[up.Name].LastIndex, ls[c.Leader().Name].LastIndex
		if joined != 3 || own == nil || newest == nil || *own < *newest {
			return fmt.Errorf("%d nodes joined, and the voters are %+v", joined, ls)
		}
		return nil
	})
	for _, n := range c.Nodes() {
		n.Kill()
	}
	up.Restart()
	var ls map[string]raftServer
	rig.Wait(t, "the node to answer", 30*time.Second, func() error {
		r := up.CLI("operator", "raft", "ls")
		if r.Code == 0 {
			ls = raftServers(t, up)
		}
		return r.Err()
	})
	for _, n := range c.Nodes() {
		if s := ls[n.Name]; s.RPCAddr != n.RPC() || n != up && s.State != "unknown" {
			t.Errorf("raft ls lists %s as %+v", n.Name, s)
		}
	}
	r := up.CLI("status")
	var status rig.Status
	if err := json.Unmarshal([]byte(r.Stdout), &status); err != nil || len(status.Voters) != 3 || len(status.MissingNodes) != 2 ||
		!slices.Contains(status.MissingNodes, c.Nodes()[0].Name) {
		t.Errorf("status: %s%s", r.Stdout, r.Stderr)
	}
}

func TestQuorumRecoveryInterruptsNoInstance(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 5)
	waitVoters(t, c, 3)
	id := c.Any().Status().ClusterID
	kept := byID(c.Any().Run("--name", "kept", "--count", "15", "--restart", "always", actor(t), "--", "forever"))
	once := byID(c.Any().Run("--name", "once", "--count", "5", "--restart", "never", actor(t), "--", "forever"))
	if e := c.Any().CLI("operator", "recover", "--yes").Reported(); e == nil ||
		!strings.Contains(e.Message, "leads the cluster in term") {
		t.Fatalf("recover with a working leader: %v", e)
	}
	left, dead := loseQuorum(t, c)
	for _, n := range dead {
		if err := os.RemoveAll(n.DataDir); err != nil {
			t.Fatal(err)
		}
	}
	if ls := raftServers(t, left); len(ls) != 3 || ls[left.Name].LastIndex == nil {
		t.Errorf("without a leader, raft ls prints %+v", ls)
	}
	did := recoverOn(t, left)
	if !did.Done || did.Name != left.Name || did.Generation != 1 || len(did.GivenUp) != 2 || len(did.Survivors) != 3 ||
		did.LastIndex == 0 {
		t.Errorf("recover prints %+v", did)
	}
	started := left.Run("--name", "later", actor(t), "--", "forever")
	rig.Wait(t, "the instances to run on the survivors", 2*movedWithin, func() error {
		listed, err := left.TryPS("-a")
		if err != nil {
			return err
		}
		now := byID(listed)
		if err := untouched(now, kept, dead); err != nil {
			t.Fatal(err)
		}
		if err := untouched(now, once, dead); err != nil {
			t.Fatal(err)
		}
		for id, was := range kept {
			is := now[id]
			if is.Status != "running" || dead[0].Name == is.NodeName || dead[1].Name == is.NodeName {
				return fmt.Errorf("instance %s was on %s and is %s on %q: %s", id, was.NodeName, is.Status, is.NodeName,
					is.LastError)
			}
		}
		for id, was := range once {
			if is := now[id]; is.Status != "running" && is.Status != "lost" {
				return fmt.Errorf("instance %s, with policy never, was on %s and is %s", id, was.NodeName, is.Status)
			}
		}
		return rig.Want("the later instance", now[started[0].InstanceID].Status, "running")
	})
	waitVoters(t, c, 3)
	c.WaitFormed(3)
	if now := c.Any().Status(); now.ClusterID != id || now.Term < did.Term {
		t.Errorf("the status is %+v, want cluster %s", now, id)
	}
	for name, s := range raftServers(t, c.Any()) {
		if s.State != "alive" || s.Generation == nil || *s.Generation != 1 || slices.Contains(did.GivenUp, name) {
			t.Errorf("voter %s: %+v", name, s)
		}
	}
}

// The two returning voters are a majority of the old quorum, and their instances have been
// relocated.
func TestReturningVotersDontUndoAQuorumRecovery(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	kept := byID(c.Any().Run("--name", "kept", "--count", "9", "--restart", "always", actor(t), "--", "forever"))
	left, dead := loseQuorum(t, c)
	did := recoverOn(t, left)
	rig.Wait(t, "the instances to run on the survivor", 2*movedWithin, func() error {
		listed, err := left.TryPS("-a")
		if err != nil {
			return err
		}
		for id, i := range byID(listed) {
			if i.Status != "running" || i.NodeName != left.Name {
				return fmt.Errorf("instance %s is %s on %q: %s", id, i.Status, i.NodeName, i.LastError)
			}
		}
		return nil
	})
	before := byID(left.PS("-a"))
	if err := untouched(before, kept, dead); err != nil {
		t.Fatal(err)
	}
	for _, n := range dead {
		n.Restart()
	}
	c.WaitFormed(3)
	rig.Hold(t, "nothing changes after the return", 8*time.Second, func() error {
		for _, n := range c.Nodes() {
			listed, err := n.TryPS("-a")
			if err != nil {
				return fmt.Errorf("%s: %w", n.Name, err)
			}
			if err := sameFacts(byID(listed), before); err != nil {
				return fmt.Errorf("%s: %w", n.Name, err)
			}
			status, err := n.TryStatus()
			if err != nil {
				return err
			}
			if status.Leader.Name != left.Name || status.Term != did.Term {
				return fmt.Errorf("%s reports leader %s in term %d, want %s in %d", n.Name, status.Leader.Name,
					status.Term, left.Name, did.Term)
			}
		}
		return nil
	})
	waitVoters(t, c, 3)
	for _, n := range dead {
		running, err := n.Metric(`wasmatrix_instances{status="running"}`)
		if err != nil || running != 0 {
			t.Errorf("%v instances run on %s, want none: %v", running, n.Name, err)
		}
	}
}

// The agent never had the metadata, so the other nodes have to register again.
func TestAgentRecoversTheQuorumIfNoVoterSurvives(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	// These join later, so that they have no log. In a cluster that forms at once, a slow standby
	// is passed over, and keeps its log.
	for _, name := range []string{"n4", "n5"} {
		c.Node(name).Start("--join", c.Any().IP)
	}
	c.WaitFormed(5)
	saved := filepath.Join(t.TempDir(), "snapshot")
	kept := byID(c.Any().Run("--name", "kept", "--count", "10", "--restart", "always", actor(t), "--", "forever"))
	c.Any().JSON(&struct{}{}, "operator", "snapshot", "save", saved)
	left, dead := loseQuorum(t, c)
	left.Kill()
	dead = append(dead, left)
	agents := c.Running()
	did := recoverOn(t, agents[0], "--snapshot", saved) // it has the key of the cluster's authority
	if did.LastIndex != 0 || len(did.GivenUp) != 3 {
		t.Errorf("recover prints %+v", did)
	}
	c.WaitFormed(2)
	rig.Wait(t, "starts on both agents", 20*time.Second, func() error {
		started, err := agents[1].TryRun("--name", "later", "--count", "2", actor(t), "--", "forever")
		if err != nil {
			return err
		}
		if started[0].NodeName == started[1].NodeName {
			return fmt.Errorf("both run on %s", started[0].NodeName)
		}
		return nil
	})
	if err := untouched(byID(agents[1].PS("-a")), kept, dead); err != nil {
		t.Fatal(err)
	}
	var restored struct {
		Added []string `json:"added"`
	}
	agents[0].JSON(&restored, "operator", "snapshot", "restore", saved)
	slices.Sort(restored.Added)
	if len(restored.Added) != 3 {
		t.Errorf("restoring the snapshot added %v, want 3 nodes", restored.Added)
	}
	if err := untouched(byID(agents[1].PS("-a")), kept, dead); err != nil {
		t.Fatal(err)
	}
}

func TestOperatorCommandsManageTheQuorum(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	leader, heir := c.Leader(), c.Followers()[0]
	kept := byID(c.Any().Run("--name", "kept", "--count", "3", "--restart", "always", actor(t), "--", "forever"))
	var now struct {
		Name string `json:"name"`
		Term uint64 `json:"term"`
	}
	// asked through the future leader, the current leader and another node
	for _, asked := range []*rig.Node{heir, leader, c.Followers()[1]} {
		to := heir
		if c.Leader() == heir {
			to = leader
		}
		asked.JSON(&now, "operator", "raft", "transfer", "--to", to.Name)
		if now.Name != to.Name || now.Term == 0 {
			t.Fatalf("transferred leadership to %s, but raft transfer prints %+v", to.Name, now)
		}
	}
	before := c.Leader()
	heir.JSON(&now, "operator", "raft", "transfer")
	if now.Name == before.Name {
		t.Errorf("%s still leads", now.Name)
	}
	leader = c.Leader()
	ls := raftServers(t, heir)
	if len(ls) != 3 || ls[leader.Name].Role != "leader" {
		t.Errorf("raft ls prints %+v, but %s leads", ls, leader.Name)
	}
	for ref, want := range map[string]string{leader.Name: "raft transfer", c.Followers()[0].Name: "is alive",
		"nobody": "no node has the name"} {
		if e := heir.CLI("operator", "raft", "remove", ref).Reported(); e == nil || !strings.Contains(e.Message, want) {
			t.Errorf("raft remove %s: %v, want an error with %q", ref, e, want)
		}
	}

	saved := filepath.Join(t.TempDir(), "snapshot")
	c.Any().JSON(&struct{}{}, "operator", "snapshot", "save", saved)
	var restored struct {
		Added  []string `json:"added"`
		Raised []string `json:"raised"`
	}
	c.Any().JSON(&restored, "operator", "snapshot", "restore", saved)
	if len(restored.Added)+len(restored.Raised) != 0 {
		t.Errorf("restoring an up-to-date snapshot changed %+v", restored)
	}
	other := product.Form(t, 1)
	if e := other.Any().CLI("operator", "snapshot", "restore", saved).Reported(); e == nil ||
		!strings.Contains(e.Message, "--force") {
		t.Errorf("restore from another cluster: %v, want an error that mentions --force", e)
	}

	gone := c.Followers()[0]
	gone.Kill()
	// --force, because gossip has not detected the loss yet.
	leader.JSON(&struct{}{}, "operator", "raft", "remove", "--force", ls[gone.Name].NodeID)
	if ls := raftServers(t, leader); ls[gone.Name].NodeID != "" || ls[leader.Name].Role != "leader" {
		t.Errorf("raft ls prints %+v", ls)
	}
	if err := untouched(byID(leader.PS()), kept, []*rig.Node{gone}); err != nil {
		t.Error(err)
	}
}
