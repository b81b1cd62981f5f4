package replica

import (
	"fmt"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A newly founded group would lose such a write together with its founder.
func TestWritesWaitForASecondReplica(t *testing.T) {
	c := newCluster(t, 1)
	founder := c.all()[0]
	group := &pb.ReplicaGroup{Generation: 1, FounderId: founder.id}
	for n := range 3 {
		group.Voters = append(group.Voters, &pb.ProviderPlace{NodeId: fmt.Sprint("n", n)})
	}
	founder.Follow(group)
	store := founder.Store("kv", capability.DefaultQuota)
	waitFor(t, "the founder to lead", func() string {
		if leader, self := founder.Leader(); !self {
			return fmt.Sprintf("%q leads", leader)
		}
		return ""
	})
	_, err := store.Set(t.Context(), "b", "k", []byte("v"), capability.SetOptions{})
	if capability.FromError(err).Status != capability.Unavailable {
		t.Fatalf("the only one of three replicas returned %v", err)
	}
	if _, ok, err := store.Exists(t.Context(), "b", "k"); err != nil || ok {
		t.Fatalf("a rejected write took effect: %t, %v", ok, err)
	}
	c.start("n1", t.TempDir()).Follow(group)
	waitFor(t, "two of three replicas to accept a write", func() string {
		if _, err := store.Set(t.Context(), "b", "k", []byte("v"), capability.SetOptions{}); err != nil {
			return err.Error()
		}
		return ""
	})
}
