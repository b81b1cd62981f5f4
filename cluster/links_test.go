package cluster

import (
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/linkwatch"
	"github.com/wasmatrix/wasmatrix/internal/clock"
)

// In a drawn fault, a clock fell months behind. Its node answered gossip and probes, but refused
// all handshakes. So it wasn't lost, and its handlers were out of reach for good.
func TestProbesOfANodeThatRejectsCertificatesCountAsFailed(t *testing.T) {
	c := &Cluster{udp: &udpWatch{cfg: Config{NodeID: "a", Clock: clock.New()}, links: linkwatch.New("a", nil)}}
	offsets := map[string]time.Duration{"b": 0, "c": 0, "slow": -50 * time.Minute, "far off": -2 * time.Hour}
	for id, offset := range offsets {
		for range 3 {
			c.Clock().Heard(id, time.Now().Add(offset), 0)
		}
	}
	for id := range offsets {
		if failed, losesLarge := c.ProbeFailed(id); failed != (id == "far off") || losesLarge {
			t.Errorf("%s: failed is %t, and losesLarge %t", id, failed, losesLarge)
		}
	}
}
