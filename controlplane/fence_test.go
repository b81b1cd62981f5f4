package controlplane

import (
	"context"
	"slices"
	"sync"
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// changingCluster is a cluster whose voters change.
type changingCluster struct {
	rig.Cluster

	mu      sync.Mutex // guards the fields below
	voters  []string
	changed chan struct{}
}

func (c *changingCluster) Voters() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.voters
}

func (c *changingCluster) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

func (c *changingCluster) change(voters ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.changed)
	c.voters, c.changed = voters, make(chan struct{})
}

// A host was lost while its instances took a moment to compile elsewhere. The cluster went back to
// one voter meanwhile, and the agent waited for two of the old ones.
func TestOrderIsConfirmedByTheVotersOfNow(t *testing.T) {
	s, l, members := leads(t)
	c := &changingCluster{Cluster: members, voters: []string{"me", "n1", "n2"}, changed: make(chan struct{})}
	rig.SurroundingsOf(s.View).Cluster = c
	var asked [][]string
	answer, err := leadership.Witnessed(t.Context(), l.Term, "n1", func(ctx context.Context, fence *pb.Fence) (string, error) {
		asked = append(asked, fence.GetVoterIds())
		if len(fence.GetVoterIds()) > 1 {
			c.change("me")
			<-ctx.Done() // two of three voters never answer
			return "", ctx.Err()
		}
		return "confirmed", nil
	})
	if err != nil || answer != "confirmed" {
		t.Fatalf("the order returned %q, %v", answer, err)
	}
	if want := [][]string{{"me", "n1", "n2"}, {"me"}}; !slices.EqualFunc(asked, want, slices.Equal) {
		t.Errorf("the orders named the voters %v, want %v", asked, want)
	}
}
