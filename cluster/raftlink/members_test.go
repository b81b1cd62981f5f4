package raftlink

import (
	"testing"

	"github.com/hashicorp/raft"
)

// In a storm, a reinstalled host got its plain address with its vote, since the former member was
// gone by then. The race detector ended the leader.
func TestRecordedAddressesAreUniqueAndNeverChange(t *testing.T) {
	members := []raft.Server{{ID: "old", Address: "a:1"}, {ID: "reinstalled", Address: "reinstalled@b:1"}}
	for _, c := range []struct{ node, at, want string }{
		{"new", "c:1", "c:1"},
		{"new", "a:1", "new@a:1"},
		{"old", "c:1", "a:1"},
		{"reinstalled", "b:1", "reinstalled@b:1"},
	} {
		if got := RecordedAddr(members, c.node, c.at); string(got) != c.want {
			t.Errorf("node %s at %s is recorded as %q, want %q", c.node, c.at, got, c.want)
		}
	}
}
