package node

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// formerAuthorityPath returns the file in which a node with [Config.NewIdentity] keeps the
// certificate of the snapshot's authority. It outlasts the flag, as an interrupted restore may.
func (c Config) formerAuthorityPath() string { return filepath.Join(c.DataDir, "former-authority") }

// inherited returns what a node without keys takes from the security settings of its snapshot.
func (c Config) inherited(saved *pb.Security) (*pb.Security, error) {
	if !c.NewIdentity {
		return saved, atomicfile.Remove(c.formerAuthorityPath())
	}
	for _, old := range saved.GetJoinTokens() {
		if c.JoinToken != nil && c.JoinToken.Reveal() == old {
			return nil, errors.New("--new-identity: the --join-token is that of the old cluster; generate a new one")
		}
	}
	return nil, atomicfile.Write(c.formerAuthorityPath(), saved.GetAuthorityCertificate())
}

// checkNewIdentity returns an error if the node should have a new authority, but has the old one.
func (c Config) checkNewIdentity(authority []byte) error {
	if !c.NewIdentity {
		return nil
	}
	switch former, err := os.ReadFile(c.formerAuthorityPath()); {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("--new-identity can't change the cluster that %s already belongs to; choose an empty --data-dir, "+
			"or leave out the flag", c.DataDir)
	case err != nil:
		return fmt.Errorf("--new-identity: %w", err)
	case bytes.Equal(former, authority):
		return errors.New("--new-identity: this node has joined a cluster with the old authority; give the flag to all nodes " +
			"that have --bootstrap-from, and start them with empty data directories")
	}
	return nil
}

// hasNewIdentity reports whether the node's first start had [Config.NewIdentity].
func (c Config) hasNewIdentity() bool {
	_, err := os.Stat(c.formerAuthorityPath())
	return err == nil
}
