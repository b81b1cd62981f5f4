package placement

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// An older node would run some of them, but without headers, and with other buckets.
func TestOlderNodesGetNoSpinComponents(t *testing.T) {
	spec := &pb.InstanceSpec{Env: map[string]string{fact.SpinApp: "shop"}}
	if reason, _ := Refuses(Candidate{}, spec); reason != "its version does not support Spin apps" {
		t.Errorf("an older node: %q", reason)
	}
	if reason, _ := Refuses(Candidate{Capabilities: []string{feature.Spin.Name}}, spec); reason != "" {
		t.Errorf("a newer node: %q", reason)
	}
}
