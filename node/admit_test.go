package node

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// Otherwise, who deletes one file would turn off authentication.
func TestNodeOfASecureClusterDoesNotStartWithoutItsIdentity(t *testing.T) {
	dir, token := t.TempDir(), identity.NewJoinToken(identity.Voter)
	cfg := Config{DataDir: dir, JoinToken: &token, Bind: "127.0.0.1", GossipPort: 7400, Log: slog.New(slog.DiscardHandler)}
	admission, err := admit(t.Context(), cfg, "0d7a8f0e-7a35-4e5e-9a76-0c2a5b2f9a10", "")
	if err != nil || admission.Identity == nil {
		t.Fatalf("found a cluster: %v, %v", admission, err)
	}
	for _, lost := range []string{"identity.pem", "security.json"} {
		if err := os.Remove(filepath.Join(dir, lost)); err != nil {
			t.Fatal(err)
		}
	}
	for _, insecure := range []bool{false, true} {
		cfg.Insecure = insecure
		admission, err = admit(t.Context(), cfg, "0d7a8f0e-7a35-4e5e-9a76-0c2a5b2f9a10", "")
		if err == nil || !strings.Contains(err.Error(), "belongs to a cluster with authentication") {
			t.Errorf("with --insecure %t: %v, %v", insecure, admission, err)
		}
	}
}
