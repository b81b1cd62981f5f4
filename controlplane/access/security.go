package access

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"google.golang.org/protobuf/encoding/protojson"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// newSecurity returns the security settings of a new cluster. Nodes can join it with the given
// token, unless it is nil.
func newSecurity(known *identity.JoinToken) (*pb.Security, error) {
	authority, err := identity.NewAuthority()
	if err != nil {
		return nil, err
	}
	cert, key, err := authority.Marshal()
	if err != nil {
		return nil, err
	}
	s := &pb.Security{
		Version: 1, AuthorityCertificate: cert, AuthorityKey: key, GossipKeys: [][]byte{identity.NewGossipKey()},
		JoinTokens: map[string]string{
			string(identity.Voter): identity.NewJoinToken(identity.Voter).Reveal(),
			string(identity.Agent): identity.NewJoinToken(identity.Agent).Reveal(),
		},
	}
	if known != nil {
		s.JoinTokens[string(known.Role)] = known.Reveal()
	}
	return s, nil
}

func authorityOf(s *pb.Security) (*identity.Authority, error) {
	return identity.ParseAuthority(s.GetAuthorityCertificate(), s.GetAuthorityKey())
}

// Files are a node's secrets in its data directory.
type Files struct {
	Dir string
	// Write writes a small file atomically, and syncs it.
	Write func(path, content string) error
}

// IdentityFile is the name of the file with a node's identity.
const IdentityFile = "identity.pem"

func (f Files) identityPath() string { return filepath.Join(f.Dir, IdentityFile) }

// MarkerFile is the name of an empty file in the data directory of each node with an identity.
// Without its identity, such a node must not start as one without authentication.
const MarkerFile = "authenticated"

// SecurityFile is the name of the file in which voters keep the cluster's security settings.
const SecurityFile = "security.json"

func (f Files) securityPath() string { return filepath.Join(f.Dir, SecurityFile) }

// readIdentity returns the node's identity, or nil if it has none yet.
func (f Files) readIdentity() (*identity.Identity, error) {
	raw, err := read(f.identityPath())
	if raw == nil {
		return nil, err
	}
	id, err := identity.Parse(raw)
	if err != nil {
		return nil, fmt.Errorf("%s is damaged: %w; restore it, or empty the data directory to add the host as a new node",
			f.identityPath(), err)
	}
	return id, nil
}

func (f Files) writeIdentity(id *identity.Identity) error {
	raw, err := id.Marshal()
	if err == nil {
		err = f.Write(f.identityPath(), string(raw))
	}
	if err == nil {
		err = f.mark()
	}
	if err != nil {
		return fmt.Errorf("store the node's identity: %w", err)
	}
	return nil
}

// mark writes the marker file unless it exists.
func (f Files) mark() error {
	path := filepath.Join(f.Dir, MarkerFile)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return f.Write(path, "")
}

// readSecurity returns the settings that a voter has kept, or nil.
func (f Files) readSecurity() (*pb.Security, error) {
	raw, err := read(f.securityPath())
	if raw == nil {
		return nil, err
	}
	s := &pb.Security{}
	if err := protojson.Unmarshal(raw, s); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w; copy it from another voter, or remove it if there is one", f.securityPath(), err)
	}
	return s, nil
}

func (f Files) writeSecurity(s *pb.Security) error {
	raw, err := protojson.Marshal(s)
	if err == nil {
		err = f.Write(f.securityPath(), string(raw))
	}
	if err != nil {
		return fmt.Errorf("store the cluster's security settings: %w", err)
	}
	return nil
}

// read returns nil if the file doesn't exist.
func read(path string) ([]byte, error) {
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return raw, err
}
