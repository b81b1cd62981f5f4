package rig

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/freeport"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// clusters counts the clusters of this process. Each has its own subnet.
var clusters atomic.Uint32

// Cluster is the set of nodes in a test.
type Cluster struct {
	t       T
	product Product
	dir     string
	subnet  string
	nodes   []*Node
	flags   []string
	env     []string // additional variables, as NAME=VALUE
	crashes bool     // see ExpectCrashes
	noLogs  bool     // see OmitLogs

	mu     sync.Mutex                     // guards tokens
	tokens map[string]*identity.UserToken // by role
}

// New returns a cluster without nodes. Every node gets the flags.
func (p Product) New(t T, flags ...string) *Cluster {
	t.Helper()
	c := &Cluster{
		t: t, product: p, dir: t.TempDir(), flags: flags,
		subnet: freeSubnet(t), tokens: map[string]*identity.UserToken{},
	}
	if p.JoinToken == "" {
		c.flags = append([]string{"--insecure"}, flags...)
	} else {
		c.flags = append([]string{"--join-token", p.JoinToken}, flags...)
	}
	t.Cleanup(c.end)
	return c
}

// freeSubnet returns an unused subnet of 127.0.0.0/8. The second octet depends on the process, the
// third on the cluster. A listener reserves the subnet until the test ends, because other processes
// run tests at the same time.
func freeSubnet(t T) string {
	for try := 0; ; try++ {
		subnet := fmt.Sprintf("127.%d.%d", 64+(os.Getpid()+try)%128, clusters.Add(1)%250+1)
		reservation, err := net.Listen("tcp", subnet+".254:7399")
		if err == nil {
			t.Cleanup(func() { _ = reservation.Close() })
		}
		if err == nil || try == 10 { // the system may have only 127.0.0.1
			return subnet
		}
	}
}

// Setenv sets variables, as NAME=VALUE, for nodes and commands that start from now on.
func (c *Cluster) Setenv(vars ...string) { c.env = append(c.env, vars...) }

// ExpectCrashes keeps the test from failing because a node has crashed.
func (c *Cluster) ExpectCrashes() { c.crashes = true }

// OmitLogs keeps a failed test from printing the logs of the nodes.
func (c *Cluster) OmitLogs() { c.noLogs = true }

// Form starts a cluster of nodes n1, n2 and so on, and waits until it is formed.
func (p Product) Form(t T, nodes int, flags ...string) *Cluster {
	t.Helper()
	c := p.New(t, flags...)
	for i := range nodes {
		c.Node(fmt.Sprintf("n%d", i+1))
	}
	c.form()
	return c
}

// FormOn is like Form, with one node on each host.
func (p Product) FormOn(t T, hosts []Host, flags ...string) *Cluster {
	t.Helper()
	c := p.New(t, flags...)
	for i, host := range hosts {
		c.NodeOn(fmt.Sprintf("n%d", i+1), host)
	}
	c.form()
	return c
}

func (c *Cluster) form() {
	c.t.Helper()
	for i, n := range c.nodes {
		if i == 0 {
			n.Start()
		} else {
			n.Start("--join", strings.TrimSuffix(c.nodes[0].Gossip(), ":7400")) // as people type it
		}
	}
	c.WaitFormed(len(c.nodes))
	Wait(c.t, "all nodes to take instances", time.Minute, c.allRegistered)
}

// allRegistered returns an error while gossip knows a node on which the leader can't place yet.
func (c *Cluster) allRegistered() error {
	members, err := c.nodes[0].TryMembers()
	if err != nil {
		return err
	}
	for name, m := range members {
		if m.MaxCPUMillicores == 0 { // the limits come with the registration
			return fmt.Errorf("%s has not registered", name)
		}
	}
	status, err := c.nodes[0].TryStatus()
	return cmp.Or(err, Want("nodes that have not answered the leader", len(status.MissingNodes), 0))
}

// Node adds a node with the next address of the cluster's subnet, without starting it.
func (c *Cluster) Node(name string) *Node {
	return c.NodeOn(name, Host{})
}

// NodeOn adds a node on a host, without starting it.
func (c *Cluster) NodeOn(name string, host Host) *Node {
	ip, port := freeport.Host(c.t, cmp.Or(host.IP, c.Address(len(c.nodes)+11)))
	n := &Node{
		Name: name, IP: ip, shift: port - gossipPort, enter: host.enter, start: host.start, cluster: c, t: c.t,
		DataDir: cmp.Or(host.DataDir, filepath.Join(c.dir, name)), logPath: filepath.Join(c.dir, name+".log"), Env: host.Env,
	}
	if host.Disk != nil {
		n.Disk, n.DataDir = host.Disk, host.Disk.path
	}
	c.nodes = append(c.nodes, n)
	return n
}

// Address returns an address of the cluster's subnet.
func (c *Cluster) Address(host int) string {
	return fmt.Sprintf("%s.%d", c.subnet, host)
}

// Nodes returns all nodes in the order in which they were added.
func (c *Cluster) Nodes() []*Node { return c.nodes }

// Get returns the node with a name.
func (c *Cluster) Get(name string) *Node {
	c.t.Helper()
	for _, n := range c.nodes {
		if n.Name == name {
			return n
		}
	}
	c.t.Fatalf("the test has no node %q", name)
	return nil
}

// Running returns the nodes whose process is running.
func (c *Cluster) Running() []*Node {
	var running []*Node
	for _, n := range c.nodes {
		if n.Runs() {
			running = append(running, n)
		}
	}
	return running
}

// Any returns a running node.
func (c *Cluster) Any() *Node {
	c.t.Helper()
	running := c.Running()
	if len(running) == 0 {
		c.t.Fatal("no node is running")
	}
	return running[0]
}

// WaitFormed waits until every running node reports that many alive members, and a leader that has
// finished recovering.
func (c *Cluster) WaitFormed(alive int) Status {
	c.t.Helper()
	var seen Status
	Wait(c.t, fmt.Sprintf("a cluster of %d nodes", alive), 30*time.Second, func() error {
		for _, n := range c.Running() {
			status, err := n.TryStatus()
			switch {
			case err != nil:
				return fmt.Errorf("%s: %w", n.Name, err)
			case status.Members.Alive != alive:
				return fmt.Errorf("%s reports %d alive members", n.Name, status.Members.Alive)
			case status.Leader.Name == "":
				return fmt.Errorf("%s reports no leader", n.Name)
			case status.Recovering:
				return fmt.Errorf("%s reports that the leader is recovering", n.Name)
			}
			seen = status
		}
		return nil
	})
	return seen
}

// Leader waits for a leader and returns it.
func (c *Cluster) Leader() *Node {
	c.t.Helper()
	var name string
	Wait(c.t, "a leader", 20*time.Second, func() error {
		status, err := c.Any().TryStatus()
		if err == nil && status.Leader.Name == "" {
			err = errors.New("no leader is known")
		}
		name = status.Leader.Name
		return err
	})
	return c.Get(name)
}

// Followers returns the running nodes except the leader.
func (c *Cluster) Followers() []*Node {
	c.t.Helper()
	leader := c.Leader()
	var others []*Node
	for _, n := range c.Running() {
		if n != leader {
			others = append(others, n)
		}
	}
	return others
}

// end kills all nodes, and prints their logs if the test failed.
func (c *Cluster) end() {
	for _, n := range c.nodes {
		n.Kill()
	}
	for _, n := range c.nodes {
		if crash := n.crash(); crash != "" && !c.crashes {
			c.t.Errorf("%s: %s", n.Name, crash)
		}
	}
	if !c.t.Failed() || c.noLogs {
		return
	}
	for _, n := range c.nodes {
		c.t.Logf("--- last log lines of %s (%s)\n%s", n.Name, n.IP, n.tail(120))
	}
}
