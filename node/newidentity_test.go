package node

import (
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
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
