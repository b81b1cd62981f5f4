package node

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

func TestNewIdentityIsNeverOnlyClaimed(t *testing.T) {
	saved, c := &pb.Security{AuthorityCertificate: []byte("old")}, Config{DataDir: t.TempDir(), NewIdentity: true}
	if got, err := c.inherited(saved); got != nil || err != nil || !c.hasNewIdentity() {
		t.Fatalf("the node inherits %v: %v", got, err)
	}
	if err := c.checkNewIdentity([]byte("new")); err != nil || c.checkNewIdentity([]byte("old")) == nil {
		t.Errorf("the old authority passes, or the new one doesn't: %v", err)
	}
	if got, err := (Config{DataDir: c.DataDir}).inherited(saved); got != saved || err != nil {
		t.Fatalf("without the flag, the node inherits %v: %v", got, err)
	}
	if c.checkNewIdentity([]byte("old")) == nil {
		t.Error("the flag is accepted too late")
	}
}

func TestNewIdentityRefusesTheOldTokenAndTheOldDirectory(t *testing.T) {
	const id = "0d7a8f0e-7a35-4e5e-9a76-0c2a5b2f9a10"
	token := identity.NewJoinToken(identity.Voter)
	c := Config{DataDir: t.TempDir(), JoinToken: &token, Bind: "127.0.0.1", GossipPort: 7400, Log: slog.New(slog.DiscardHandler)}
	if _, err := admit(t.Context(), c, id, ""); err != nil {
		t.Fatal(err)
	}
	c.NewIdentity = true
	if _, err := admit(t.Context(), c, id, ""); !strings.Contains(fmt.Sprint(err), "can't change the cluster") {
		t.Errorf("with the old directory: %v", err)
	}
	saved := &pb.Security{JoinTokens: map[string]string{"voter": token.Reveal()}}
	if _, err := c.inherited(saved); !strings.Contains(fmt.Sprint(err), "that of the old cluster") {
		t.Errorf("with the old token: %v", err)
	}
}
