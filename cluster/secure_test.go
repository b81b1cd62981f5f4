package cluster

import (
	"fmt"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

func authority(t *testing.T) *identity.Authority {
	t.Helper()
	a, err := identity.NewAuthority()
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// identified returns the configuration of a node with an identity. All nodes of a cluster have the
// same gossip key.
func identified(t *testing.T, a *identity.Authority, key []byte, cfg Config, role identity.Role) Config {
	t.Helper()
	id, err := a.Admit(identity.Node{ID: cfg.NodeID, Role: role}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	id.GossipKeys = [][]byte{key}
	cfg.Identity = identity.NewKeeper(id)
	cfg.Strangers = func(conn net.Conn) { _ = conn.Close() }
	return cfg
}

func TestNodesWithIdentitiesFormACluster(t *testing.T) {
	t.Parallel()
	a, key := authority(t), identity.NewGossipKey()
	founder := identified(t, a, key, config(t, "n0"), identity.Voter)
	founder.Founder = true
	nodes := []*testNode{start(t, founder)}
	for _, name := range []string{"n1", "n2"} {
		nodes = append(nodes, start(t, identified(t, a, key, config(t, name, gossipAddr(founder)), identity.Voter)))
	}
	waitSettled(t, nodes)

	// A node with an agent token never gets a vote, even if it is the only one that could replace a
	// lost voter.
	agent := start(t, identified(t, a, key, config(t, "agent", gossipAddr(founder)), identity.Agent))
	waitFor(t, "the agent to join", func() string {
		if len(agent.Members()) != 4 || agent.Leadership().NodeID == "" {
			return "not yet"
		}
		return ""
	})
	lost := without(nodes, leaderOf(t, nodes))[0]
	lost.kill()
	if err := leaderOf(t, without(nodes, lost)).Remove(t.Context(), lost.cfg.NodeID); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "the lost voter to be removed", func() string {
		if voters := leaderOf(t, without(nodes, lost)).seats.configuredVoters(); len(voters) != 1 {
			return "still there"
		}
		return ""
	})
	if contains(leaderOf(t, without(nodes, lost)).seats.configuredVoters(), agent.cfg.NodeID) {
		t.Error("the agent votes")
	}
}

// It can gossip until the others have a new key, a minute later. Once, it also kept its vote until
// then.
func TestRevokedVoterIsReplacedAtOnce(t *testing.T) {
	t.Parallel()
	a, key := authority(t), identity.NewGossipKey()
	founder := identified(t, a, key, config(t, "n0"), identity.Voter)
	founder.Founder = true
	nodes := []*testNode{start(t, founder)}
	for _, name := range []string{"n1", "n2", "n3"} {
		nodes = append(nodes, start(t, identified(t, a, key, config(t, name, gossipAddr(founder)), identity.Voter)))
	}
	waitSettled(t, nodes)
	leader := leaderOf(t, nodes)
	var revoked *testNode
	for _, n := range without(nodes, leader) {
		if n.Votes() {
			revoked = n
		}
	}
	revoked.stream.Cut() // the others close its connections
	for _, n := range without(nodes, revoked) {
		n.cfg.Identity.Revoke([]string{revoked.cfg.NodeID})
		n.Recheck()
	}
	waitFor(t, "another voter", func() string {
		if ids := leader.seats.configuredVoters(); len(ids) != 3 || contains(ids, revoked.cfg.NodeID) {
			return fmt.Sprint(ids)
		}
		return ""
	})
	// Otherwise it would trust its old metadata.
	waitFor(t, "the revoked node to notice that it lost its vote", func() string {
		if revoked.Votes() {
			return "not yet"
		}
		return ""
	})
	if !contains(revoked.seats.configuredVoters(), revoked.cfg.NodeID) {
		t.Error("it learned that from its log, so this test proves nothing")
	}
}

func TestNodeOfAnotherClusterCannotGossip(t *testing.T) {
	t.Parallel()
	founder := identified(t, authority(t), identity.NewGossipKey(), config(t, "n0"), identity.Voter)
	founder.Founder = true
	n := start(t, founder)
	foreign := identified(t, authority(t), identity.NewGossipKey(), config(t, "foreign", gossipAddr(founder)), identity.Voter)
	for _, cfg := range []Config{foreign, config(t, "plain", gossipAddr(founder))} {
		var lines logLines
		cfg.Log = slog.New(&lines)
		start(t, cfg)
		waitFor(t, cfg.NodeName+" to try twice", func() string {
			if lines.with("could not join; retrying") < 2 {
				return "not yet"
			}
			return ""
		})
	}
	if members := n.Members(); len(members) != 1 {
		t.Errorf("the members are %+v", members)
	}
}
