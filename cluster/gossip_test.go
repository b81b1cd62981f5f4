package cluster

import (
	"fmt"
	"testing"
	"time"
)

// An announcement is complete after four packets. Between two ticks, gossip and its probes send too
// few packets for three announcements. A busy machine may need several attempts.
func TestAnnouncementsDoNotWaitForGossipTicks(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 2)
	waitFor(t, "three announcements within one tick", func() string {
		before := time.Now()
		for range 3 {
			if err := nodes[0].gossip.tell(); err != nil {
				return err.Error()
			}
		}
		if took := time.Since(before); took >= nodes[0].cfg.timing().gossipInterval {
			return fmt.Sprint("they took ", took)
		}
		return ""
	})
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
