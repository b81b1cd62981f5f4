package ledger

import (
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A node returned with a replacement that the leader had not known, and one instance too many ran.
func TestOnlyTheNewestReplacementOfAnInstanceStays(t *testing.T) {
	g, created := New("me"), int64(0)
	add := func(id, updateID, replaces string, status pb.InstanceStatus) {
		i := instance(id, "n1", 1, 2, status)
		created++
		i.Spec.UpdateId, i.Spec.Replaces, i.CreatedAt = updateID, []string{replaces}, &timestamppb.Timestamp{Seconds: created}
		g.Heard(i)
	}
	add("returned", "u1", "first", running)
	add("between", "u2", "first", stopped)
	add("newest", "u3", "between", running)
	add("twin1", "", "second", running) // one request has started both
	add("twin2", "", "second", running)
	add("failed", "u1", "third", stopped)
	add("retried", "u2", "third", running)
	found := g.forks(g.Routed())
	if len(found) != 1 || found[0].Old.GetInstanceId() != "returned" || found[0].Next.GetInstanceId() != "newest" {
		t.Errorf("found %v", found)
	}
}
