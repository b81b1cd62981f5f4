package cluster

import (
	"testing"
	"time"
)

// Gossip's regular ticks alone would take a second.
func TestAnnouncementsDoNotWaitForGossipTicks(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 2)
	before := time.Now()
	if err := nodes[0].gossip.tell(); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(before); took > 3*nodes[0].cfg.timing().gossipInterval {
		t.Errorf("the announcement took %s", took)
	}
}

// A container that restarts quickly has a new address before the others miss it. They once ignored
// that address for ten seconds or more.
func TestNodeReturnsWithANewAddressBeforeItsDeathIsNoticed(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 3)
	gone := nodes[2]
	gone.kill()
	cfg := again(t, gone.cfg)
	cfg.Join = []string{gossipAddr(nodes[0].cfg)}
	back := start(t, cfg)
	killed := time.Now()
	for _, n := range nodes[:2] {
		waitFor(t, n.cfg.NodeName+" to know the new address", func() string {
			if at := n.roster.addrOf(cfg.NodeID); at != back.cfg.rpcAddr() {
				return at
			}
			return ""
		})
	}
	t.Logf("known after %s", time.Since(killed).Round(time.Millisecond))
	waitSettled(t, []*testNode{nodes[0], nodes[1], back})
}
