package access

import (
	"bytes"
	"fmt"
	"slices"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// CheckFounder returns an error if this node can't found a new quorum, because it can't issue
// certificates. saved has the settings from a snapshot, or is nil.
func (s *Server) CheckFounder(saved *pb.Security) error {
	if !s.identity.MayVote() {
		return rpc.Errorf(rpc.InvalidRequest,
			"this node joined with a token for agents, so it can't lead a cluster; use a node that joined as a voter")
	}
	own, err := s.ownSettings()
	switch {
	case err != nil || own != nil:
		return err
	case saved == nil:
		return rpc.Errorf(rpc.InvalidRequest, "this node never voted, so it doesn't have the key of the cluster's authority; "+
			"add --snapshot FILE, or copy %s from the disk of a voter to %s", SecurityFile, s.files.securityPath())
	case !bytes.Equal(saved.GetAuthorityCertificate(), s.identity.Current().Authority.Raw):
		return rpc.Errorf(rpc.InvalidRequest, "the snapshot belongs to a cluster with another authority")
	}
	_, err = authorityOf(saved)
	return err
}

// Adopt stores settings from a snapshot, unless the node has its own, which are newer. When the
// node leads, they become those of the cluster.
func (s *Server) Adopt(saved *pb.Security) error {
	if own, err := s.ownSettings(); err != nil || own != nil || saved == nil {
		return err
	}
	return s.files.writeSecurity(saved)
}

// inherit gives the settings of a new cluster the authority and the tokens from a snapshot. A join
// token that its founders share stays valid. The gossip key is new, so that the old cluster's nodes
// can't disturb it if they return.
func inherit(fresh, saved *pb.Security, shared *identity.JoinToken) error {
	if _, err := authorityOf(saved); err != nil {
		return fmt.Errorf("read the authority in the snapshot: %w", err)
	}
	fresh.AuthorityCertificate, fresh.AuthorityKey = saved.GetAuthorityCertificate(), saved.GetAuthorityKey()
	fresh.Users, fresh.RevokedNodeIds = saved.GetUsers(), saved.GetRevokedNodeIds()
	for role, token := range saved.GetJoinTokens() {
		if shared == nil || role != string(shared.Role) {
			fresh.JoinTokens[role] = token
		}
	}
	return nil
}

// ownSettings returns the settings that this node has kept since it voted, or nil.
func (s *Server) ownSettings() (*pb.Security, error) {
	if known := s.fsm.Security(); known != nil {
		return known, nil
	}
	return s.files.readSecurity()
}

// update brings settings from a file up to date with what this node knows from others: later
// revocations, and the gossip keys that are in use.
func update(saved *pb.Security, id *identity.Keeper) {
	saved.GossipKeys, saved.NextGossipKey = id.Current().GossipKeys, nil
	for _, revoked := range id.Revoked() {
		if !slices.Contains(saved.GetRevokedNodeIds(), revoked) {
			saved.RevokedNodeIds = append(saved.RevokedNodeIds, revoked)
		}
	}
}
