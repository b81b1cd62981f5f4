//go:build all

package controlplane

import (
	"slices"
	"testing"
	"time"
)

// The round tells the nodes to compile what they have fetched.
func TestRoundComesEarlyAfterAFetch(t *testing.T) {
	c := newModuleCluster(t, "n1", "n2")
	hash := c.agents[0].put(actor(t))
	c.agents[0].start(hash, "forever")
	c.round = time.Hour
	s := c.lead()
	eventually(t, "a round after the fetch", func() bool {
		l, err := s.leading()
		return err == nil && slices.Contains(l.modules.Holders(hash), "n2")
	})
}
