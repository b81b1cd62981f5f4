package access

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// follow brings the node's identity and files up to date.
func (s *Server) follow(ctx context.Context, rounds *rounds) error {
	if !s.cluster.Votes() {
		var kept error
		if security := s.fsm.Security(); security != nil && slices.Contains(s.cluster.Standbys(), s.identity.Current().Node.ID) {
			kept = s.keep(security) // for a new quorum
		}
		if _, known := s.anyVoter(); known && !rounds.mayAsk() {
			return kept
		}
		return errors.Join(kept, s.askTrust(ctx), s.renew(ctx, nil))
	}
	security := s.fsm.Security()
	if security == nil {
		return errors.Join(s.restore(ctx), s.renew(ctx, s.files.readSecurity)) // a leader may be unable to reach this node
	}
	if err := s.keep(security); err != nil {
		return err
	}
	return errors.Join(s.replaceGossipKey(ctx, security), s.trust(gossipKeys(security), security.GetRevokedNodeIds()),
		s.renew(ctx, func() (*pb.Security, error) { return security, nil }))
}

// keep writes the settings to disk, unless it has done so.
func (s *Server) keep(security *pb.Security) error {
	if s.kept == security.GetVersion() {
		return nil
	}
	if err := s.files.writeSecurity(security); err != nil {
		return err
	}
	s.kept = security.GetVersion()
	return nil
}

// gossipKeys returns the keys that nodes accept. They send with the first one.
func gossipKeys(security *pb.Security) [][]byte {
	keys := slices.Clone(security.GetGossipKeys())
	if next := security.GetNextGossipKey(); len(next) > 0 {
		keys = append(keys, next)
	}
	return keys
}

// spread is how long the leader waits until all nodes know new gossip keys.
const spread = 3 * trustEvery

// replaceGossipKey takes the next step towards the next gossip key: all nodes accept it, then they
// send with it, and then they no longer accept the old one.
func (s *Server) replaceGossipKey(ctx context.Context, security *pb.Security) error {
	if s.seen != security.GetVersion() {
		s.seen, s.at = security.GetVersion(), time.Now()
	}
	inProgress := len(security.GetNextGossipKey()) > 0 || len(security.GetGossipKeys()) > 1
	if !inProgress || !s.cluster.Leadership().Self || time.Since(s.at) < spread {
		return nil
	}
	return s.change(ctx, func(security *pb.Security) error {
		if next := security.GetNextGossipKey(); len(next) > 0 {
			security.GossipKeys, security.NextGossipKey = [][]byte{next, security.GetGossipKeys()[0]}, nil
			return nil
		}
		security.GossipKeys = security.GetGossipKeys()[:1]
		return nil
	})
}

// restore writes the settings from this leader's disk to metadata without any: that of a new
// cluster, or of a new quorum.
func (s *Server) restore(ctx context.Context) error {
	if !s.cluster.Leadership().Self {
		return nil
	}
	if err := s.cluster.Barrier(ctx); err != nil || s.fsm.Security() != nil {
		return err
	}
	saved, err := s.files.readSecurity()
	if err != nil {
		return err
	}
	if saved == nil {
		return fmt.Errorf("%s is missing, so nobody can join and users can't sign in; copy it from the disk of a voter",
			s.files.securityPath())
	}
	saved = proto.CloneOf(saved)
	saved.Version = 1
	update(saved, s.identity)
	s.kept = 0 // write the file again
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.put(ctx, saved)
}

// askTrust asks a voter for revoked nodes and new gossip keys.
func (s *Server) askTrust(ctx context.Context) error {
	voter, ok := s.anyVoter()
	if !ok {
		return nil
	}
	resp, err := s.trustOf(ctx, voter)
	if err != nil {
		s.doubted.Store(voter.NodeID, true)
		return err
	}
	s.doubted.Delete(voter.NodeID)
	return s.trust(resp.GetGossipKeys(), resp.GetRevokedNodeIds())
}

func (s *Server) trustOf(ctx context.Context, voter cluster.Member) (*pb.GetTrustResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, trustTimeout)
	defer cancel()
	conn := s.peers.Conn(voter.NodeID, voter.RPCAddr)
	resp, err := pb.NewAccessServiceClient(conn).GetTrust(ctx, &pb.GetTrustRequest{})
	if err != nil {
		return nil, fmt.Errorf("ask voter %q: %w", voter.Name, err)
	}
	return resp, nil
}

// checkRevoked returns an error if this node was revoked. With ask, it asks a voter: the others
// close the connections of a revoked node without a reason. Only their gossip port gives one.
func (s *Server) checkRevoked(ctx context.Context, ask bool) error {
	now := s.identity.Current()
	if s.identity.IsRevoked(now.Node.ID) {
		return fmt.Errorf("node %s: %w", now.Node.ID, identity.ErrRevoked)
	}
	if !ask {
		return nil
	}
	voter, ok := pick(s.voters()) // also one that seems dead, since this node may not be able to gossip
	addr := voter.GossipAddr
	if ok {
		if _, err := s.trustOf(ctx, voter); err == nil {
			return nil
		}
	} else if addr, ok = pick(s.cluster.Missing()); !ok { // after a restart, it knows only addresses
		return nil
	}
	_, err := askOne(ctx, addr, &pb.AdmitNodeRequest{NodeId: now.Node.ID}, now.Key(), now, nil)
	if rpc.CodeOf(err) == rpc.PermissionDenied {
		return err
	}
	return nil
}

// voters returns the other voters. A node that has lost its own vote doesn't know them from Raft.
func (s *Server) voters() []cluster.Member {
	return slices.DeleteFunc(s.cluster.Members(), func(m cluster.Member) bool { return !m.ClaimsVote || m.Self })
}

// anyVoter returns a random voter that can be reached.
func (s *Server) anyVoter() (cluster.Member, bool) {
	return pick(slices.DeleteFunc(s.voters(), func(m cluster.Member) bool { return m.State != "alive" }))
}

func pick[T any](some []T) (one T, ok bool) {
	if len(some) == 0 {
		return one, false
	}
	return some[rand.N(len(some))], true //nolint:gosec // not a secret
}

// VoterAddr returns where to pass on the connections of users: "" if this node serves them itself.
func (s *Server) VoterAddr() string { return s.voterForUsers().RPCAddr }

// VoterHTTPAddr is like VoterAddr, but for the http port.
func (s *Server) VoterHTTPAddr() string { return s.voterForUsers().HTTPAddr }

// voterForUsers avoids doubted voters if it can. A node that was replaced while it was down
// still claims its vote, but closes the connections of users.
func (s *Server) voterForUsers() cluster.Member {
	if s.cluster.Votes() {
		return cluster.Member{}
	}
	voter, ok := pick(slices.DeleteFunc(s.voters(), func(m cluster.Member) bool {
		_, doubted := s.doubted.Load(m.NodeID)
		return doubted || m.State != "alive"
	}))
	if !ok {
		voter, _ = s.anyVoter()
	}
	return voter
}

// trust updates what this node recognizes others by.
func (s *Server) trust(gossipKeys [][]byte, revoked []string) error {
	if s.identity.Revoke(revoked) {
		s.cluster.Recheck()
	}
	now := s.identity.Current()
	if !slices.EqualFunc(now.GossipKeys, gossipKeys, slices.Equal) {
		changed, err := identity.New(now.Certificate.Raw, now.Authority.Raw, gossipKeys, now.Key())
		if err != nil {
			return err
		}
		s.identity.Replace(changed)
	}
	return s.store()
}

// store writes the node's identity to disk if it has changed. The node uses the new one even if
// that fails, for example because the disk is full.
func (s *Server) store() error {
	now := s.identity.Current()
	if now == s.stored {
		return nil
	}
	if err := s.files.writeIdentity(now); err != nil {
		return err
	}
	s.stored = now
	return nil
}

// renew replaces the node's certificate when it is time. A voter issues its own, with the authority
// in the settings. Other nodes pass nil for them.
func (s *Server) renew(ctx context.Context, settings func() (*pb.Security, error)) error {
	old := s.identity.Current()
	at, due := renewal(old.Certificate, s.cluster.Clock())
	if !due {
		return nil
	}
	renewed, err := s.successor(ctx, old, settings, at)
	if err != nil {
		return fmt.Errorf("renew this node's certificate, which is valid from %s to %s: %w",
			old.Certificate.NotBefore.Format(time.RFC3339), old.Certificate.NotAfter.Format(time.RFC3339), err)
	}
	s.identity.Replace(renewed)
	s.log.InfoContext(ctx, "renewed this node's certificate", "expires_at", renewed.Certificate.NotAfter)
	return s.store()
}

// lastResort is how long before its end a certificate is renewed although other clocks disagree.
// Only more than half of the voters can prevent that.
const lastResort = 24 * time.Hour

// renewal reports whether a certificate must be replaced, and returns the time for the new one. A
// certificate from the future was issued by a wrong clock.
func renewal(cert *x509.Certificate, c *clock.Clock) (at time.Time, due bool) {
	latest := c.Latest()
	agreed, urgent := c.Limit(latest), c.Due(latest)
	switch {
	case latest.Before(cert.NotBefore):
		return latest, true
	case agreed.IsZero(): // no node is heard, and an expired certificate may be the reason
		return latest, !identity.ValidAt(cert, latest)
	case urgent.Add(lastResort).After(cert.NotAfter):
		return urgent, true
	}
	return agreed, !agreed.Before(identity.RenewAt(cert))
}

// successor returns the identity that replaces an old one at a time.
func (s *Server) successor(ctx context.Context, old *identity.Identity, settings func() (*pb.Security, error),
	at time.Time) (*identity.Identity, error) {
	if settings != nil {
		security, err := settings()
		if err != nil {
			return nil, err
		}
		if security != nil {
			return issueOwn(security, old.Node.ID, at)
		}
	}
	return s.askRenewal(ctx, old)
}

func (s *Server) askRenewal(ctx context.Context, now *identity.Identity) (*identity.Identity, error) {
	voter, ok := s.anyVoter()
	addr := voter.GossipAddr
	if !ok { // a node with an invalid certificate can't gossip, and knows only addresses
		addr, ok = pick(s.cluster.Missing())
	}
	if !ok {
		return nil, errors.New("no voter can be reached")
	}
	// The key stays the same: the cluster has it on record, for the case that the certificate expires.
	resp, err := askOne(ctx, addr, &pb.AdmitNodeRequest{NodeId: now.Node.ID}, now.Key(), now, nil)
	if err != nil {
		return nil, err
	}
	if err := checkClock(resp); err != nil {
		return nil, fmt.Errorf("%s: %w", addr, err)
	}
	return identity.New(resp.GetCertificate(), resp.GetAuthority(), resp.GetGossipKeys(), now.Key())
}
