package access

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/scope"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// Server serves the AccessService and keeps the node's identity up to date.
type Server struct {
	pb.UnimplementedAccessServiceServer

	cluster  *cluster.Cluster
	fsm      *raftfsm.FSM
	peers    *rpc.Peers
	identity *identity.Keeper
	files    Files
	announce func(*pb.Event)
	denials  denials
	sessions sessions
	log      *slog.Logger

	// Only Run uses these:
	kept uint64    // the version of the settings on disk
	seen uint64    // the latest version
	at   time.Time // when seen was new

	stored *identity.Identity // the identity on disk

	mu sync.Mutex // held while the leader changes the settings, which keeps changes in order

	certificatesMu sync.Mutex // guards certificates

	certificates map[string]certificate // by what they are for; see ForClients

	applied atomic.Uint64 // the last term in which this node has led and applied the whole log

	doubted sync.Map // the ids of the voters whose last answer to askTrust was an error
}

// New returns a server for a node with an identity. It announces events with the given function.
func New(id *identity.Keeper, c *cluster.Cluster, fsm *raftfsm.FSM, peers *rpc.Peers, files Files,
	announce func(*pb.Event), log *slog.Logger) *Server {
	return &Server{identity: id, cluster: c, fsm: fsm, peers: peers, files: files, announce: announce, log: log,
		stored: id.Current()}
}

// Register adds the service to a gRPC server.
func (s *Server) Register(g *grpc.Server) { pb.RegisterAccessServiceServer(g, s) }

// errNotReady is returned while this node doesn't know the cluster's security settings.
func errNotReady() error {
	return rpc.Errorf(rpc.NoLeader, "this node doesn't know who may use the cluster yet, because it has no leader; try again")
}

// settings returns the cluster's security settings.
func (s *Server) settings() (*pb.Security, error) {
	// A node that has lost its vote keeps its old metadata.
	if known := s.fsm.Security(); known != nil && s.cluster.Votes() {
		return known, nil
	}
	return nil, errNotReady()
}

// newest returns the settings on the leader. A node that is elected right after its start still has
// those of its snapshot.
func (s *Server) newest(ctx context.Context) (*pb.Security, error) {
	if term := s.cluster.Term(); s.applied.Load() != term {
		if err := s.cluster.Barrier(ctx); err != nil {
			return nil, err
		}
		s.applied.Store(term)
	}
	return s.settings()
}

// AdmitNode issues a certificate to a node that proves that it may join, or that it is a member.
func (s *Server) AdmitNode(ctx context.Context, req *pb.AdmitNodeRequest) (*pb.AdmitNodeResponse, error) {
	security, err := s.settings()
	if err != nil {
		return nil, err
	}
	conn, err := tlsOf(ctx)
	if err != nil {
		return nil, err
	}
	authority, err := authorityOf(security)
	if err != nil {
		return nil, err
	}
	now := s.cluster.Clock().Now() // the caller compares it with its own time
	resp := &pb.AdmitNodeResponse{
		Authority: security.GetAuthorityCertificate(), GossipKeys: gossipKeys(security), Now: timestamppb.New(now),
	}
	var node identity.Node
	if len(req.GetCertificate()) > 0 {
		var cert *x509.Certificate
		node, cert, err = authority.Recognize(req.GetCertificate(), req.GetSignature(), conn)
		if err == nil && node.ID != req.GetNodeId() {
			err = errors.New("the certificate belongs to another node")
		}
		if err == nil && s.cluster.Clock().Expired(cert.NotAfter) && !s.isKeyOf(node.ID, cert) {
			err = fmt.Errorf("the certificate expired at %s, and the cluster no longer knows its key; compare the clocks of both "+
				"hosts, or empty the data directory to create a new node", cert.NotAfter.Format(time.RFC3339))
		}
	} else {
		var token identity.JoinToken
		if token, err = identity.ParseJoinToken(security.GetJoinTokens()[req.GetRole()]); err == nil {
			err = token.Check(conn, identity.Client, req.GetProof())
		}
		if err == nil {
			resp.Proof, err = token.Proof(conn, identity.Server)
		}
		node = identity.Node{ID: req.GetNodeId(), Role: token.Role}
	}
	switch {
	case err != nil:
		err = rpc.Errorf(rpc.Unauthenticated, "%w", err)
		s.Denied(ctx, rpc.Audited{Method: "AdmitNode", Addr: rpc.AddrOf(ctx), Err: err})
		return nil, err
	case !fact.ValidID(node.ID):
		return nil, rpc.Errorf(rpc.InvalidRequest, "%q is not a node id", node.ID)
	case slices.Contains(security.GetRevokedNodeIds(), node.ID):
		return nil, rpc.Errorf(rpc.PermissionDenied, "node %s: %w", node.ID, identity.ErrRevoked)
	case len(req.GetCertificate()) == 0 && s.isMember(node.ID):
		return nil, rpc.Errorf(rpc.PermissionDenied,
			"node %s is already a member, but has no certificate; restore %s, or empty the data directory to create a new node",
			node.ID, IdentityFile)
	}
	key, err := x509.ParsePKIXPublicKey(req.GetPublicKey())
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "read the public key: %w", err)
	}
	if resp.Certificate, err = authority.Issue(node, key, now); err != nil {
		return nil, err
	}
	s.log.InfoContext(ctx, "issued a certificate", "peer_id", node.ID, "role", string(node.Role))
	return resp, nil
}

// isMember reports whether the cluster has a node with this id.
func (s *Server) isMember(nodeID string) bool {
	_, known := s.fsm.Node(nodeID)
	return known
}

// isKeyOf reports whether a certificate has the key with which a node of the cluster registered.
// The certificate of a node that was removed long ago must not become valid again.
func (s *Server) isKeyOf(nodeID string, cert *x509.Certificate) bool {
	node, known := s.fsm.Node(nodeID)
	return known && bytes.Equal(node.GetKeyHash(), identity.KeyHash(cert))
}

// GetTrust returns what a node must know to recognize the others.
func (s *Server) GetTrust(context.Context, *pb.GetTrustRequest) (*pb.GetTrustResponse, error) {
	security, err := s.settings()
	if err != nil {
		return nil, err
	}
	return &pb.GetTrustResponse{
		GossipKeys: gossipKeys(security), RevokedNodeIds: security.GetRevokedNodeIds(), Version: security.GetVersion(),
	}, nil
}

// GetAuthority returns the certificate of the cluster's authority.
func (s *Server) GetAuthority(context.Context, *pb.GetAuthorityRequest) (*pb.GetAuthorityResponse, error) {
	return &pb.GetAuthorityResponse{Certificate: s.identity.Current().Authority.Raw}, nil
}

// GetJoinToken returns the token for new nodes, after replacing it if requested.
func (s *Server) GetJoinToken(ctx context.Context, req *pb.GetJoinTokenRequest) (*pb.GetJoinTokenResponse, error) {
	role := identity.Role(req.GetRole())
	if role != identity.Voter && role != identity.Agent {
		return nil, rpc.Errorf(rpc.InvalidRequest, "role %q: want voter or agent", role)
	}
	if req.GetRotate() {
		err := s.change(ctx, func(security *pb.Security) error {
			security.JoinTokens[string(role)] = identity.NewJoinToken(role).Reveal()
			return nil
		})
		if err != nil {
			return nil, err
		}
		s.awaitVoters(ctx)
	}
	security, err := s.newest(ctx)
	return &pb.GetJoinTokenResponse{Token: security.GetJoinTokens()[string(role)]}, err
}

// RevokeNode makes the certificates of a node invalid. By its id, it may be one that has never
// registered.
func (s *Server) RevokeNode(ctx context.Context, req *pb.RevokeNodeRequest) (*pb.RevokeNodeResponse, error) {
	found, ok := s.fsm.Find(req.GetNode())
	if !ok && fact.ValidID(req.GetNode()) {
		found = &pb.Node{NodeId: req.GetNode()}
	}
	switch {
	case found == nil:
		return nil, rpc.Errorf(rpc.NodeNotFound, "there is no node %q; `wasmatrix members` lists all", req.GetNode())
	case found.GetNodeId() == s.identity.Current().Node.ID:
		return nil, rpc.Errorf(rpc.InvalidRequest, "node %q is the leader; run `wasmatrix operator raft transfer` first", req.GetNode())
	}
	err := s.change(ctx, func(security *pb.Security) error {
		if !slices.Contains(security.GetRevokedNodeIds(), found.GetNodeId()) {
			security.RevokedNodeIds = append(security.RevokedNodeIds, found.GetNodeId())
		}
		if len(security.GetNextGossipKey()) == 0 {
			security.NextGossipKey = identity.NewGossipKey()
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.announceChange(ctx, eventNodeRevoked, found.GetNodeId(), found.GetName(), map[string]string{})
	return &pb.RevokeNodeResponse{NodeId: found.GetNodeId()}, nil
}

// CreateToken creates a user with a token.
func (s *Server) CreateToken(ctx context.Context, req *pb.CreateTokenRequest) (*pb.CreateTokenResponse, error) {
	if !fact.ValidName(req.GetName()) {
		return nil, rpc.Errorf(rpc.InvalidRequest, "name %q: want 1 to 64 letters, digits, dots, dashes or underscores", req.GetName())
	}
	if rpc.RoleOf(req.GetRole()) == pb.Caller_CALLER_UNSPECIFIED {
		return nil, rpc.Errorf(rpc.InvalidRequest, "role %q: want viewer, operator or admin", req.GetRole())
	}
	if at := req.GetExpiresAt(); at != nil && s.cluster.Clock().Expired(at.AsTime()) {
		return nil, rpc.Errorf(rpc.InvalidRequest, "the token would expire at once")
	}
	if err := scope.Apps(req.GetApps()).Validate(req.GetRole()); err != nil {
		return nil, err
	}
	token := identity.NewUserToken(s.identity.Current().Fingerprint())
	user := &pb.User{
		Name: req.GetName(), Role: req.GetRole(), Apps: req.GetApps(), Hash: storedHash(token.Hash(), req.GetApps()),
		CreatedAt: timestamppb.Now(), ExpiresAt: req.GetExpiresAt(),
	}
	err := s.change(ctx, func(security *pb.Security) error {
		if slices.ContainsFunc(security.GetUsers(), func(u *pb.User) bool { return u.GetName() == user.GetName() }) {
			return rpc.Errorf(rpc.InvalidRequest, "there is already a token named %q; choose another --name, or revoke it first",
				user.GetName())
		}
		security.Users = append(security.Users, user)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.announceChange(ctx, eventTokenCreated, "", user.GetName(), map[string]string{"role": user.GetRole()})
	s.awaitVoters(ctx)
	return &pb.CreateTokenResponse{Token: token.Reveal(), User: withoutHash(user)}, nil
}

// ListTokens returns the users.
func (s *Server) ListTokens(ctx context.Context, _ *pb.ListTokensRequest) (*pb.ListTokensResponse, error) {
	security, err := s.newest(ctx)
	resp := &pb.ListTokensResponse{}
	for _, user := range security.GetUsers() {
		resp.Users = append(resp.Users, withoutHash(user))
	}
	return resp, err
}

// RevokeToken deletes a user.
func (s *Server) RevokeToken(ctx context.Context, req *pb.RevokeTokenRequest) (*pb.RevokeTokenResponse, error) {
	err := s.change(ctx, func(security *pb.Security) error {
		before := len(security.GetUsers())
		security.Users = slices.DeleteFunc(security.GetUsers(), func(u *pb.User) bool { return u.GetName() == req.GetName() })
		if len(security.GetUsers()) == before {
			return rpc.Errorf(rpc.InvalidRequest, "there is no token named %q; `wasmatrix token ls` lists all", req.GetName())
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.announceChange(ctx, eventTokenRevoked, "", req.GetName(), map[string]string{})
	return &pb.RevokeTokenResponse{}, nil
}

// storedHash returns by what a token is recognized. Earlier versions would ignore its apps, so they
// must not recognize a token that has some.
func storedHash(hash [sha256.Size]byte, apps []string) []byte {
	if len(apps) > 0 {
		return append(hash[:], "apps"...)
	}
	return hash[:]
}

func withoutHash(user *pb.User) *pb.User {
	shown := proto.CloneOf(user)
	shown.Hash = nil
	return shown
}

// change writes changed settings to the metadata.
func (s *Server) change(ctx context.Context, do func(*pb.Security) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	known, err := s.newest(ctx)
	if err != nil {
		return err
	}
	changed := proto.CloneOf(known)
	changed.Version++
	if err := do(changed); err != nil {
		return err
	}
	return s.put(ctx, changed)
}

// put writes settings to the metadata. When it returns, most voters use them: only the next entry
// of the log tells them that this one is committed.
func (s *Server) put(ctx context.Context, security *pb.Security) error {
	err := s.cluster.Apply(ctx, &pb.Command{Op: &pb.Command_PutSecurity{PutSecurity: &pb.PutSecurity{Security: security}}})
	if err != nil {
		return err
	}
	return s.cluster.Barrier(ctx)
}

// awaitVoters waits until the other voters have this node's settings, so that none of them refuses
// a new token. It gives up on a voter that is away or far behind, and leaves the caller time to get
// the token.
func (s *Server) awaitVoters(ctx context.Context) {
	limit := 2 * time.Second
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	version := s.fsm.Security().GetVersion()
	lags := func(voter cluster.Member) bool {
		resp, err := s.trustOf(ctx, voter)
		return err == nil && resp.GetVersion() != 0 && resp.GetVersion() < version
	}
	var asking sync.WaitGroup
	for _, voter := range s.cluster.Members() {
		if voter.Self || voter.State != "alive" || !voter.Voter {
			continue
		}
		asking.Go(func() {
			for lags(voter) {
				retry.Pause(ctx, 10*time.Millisecond)
			}
		})
	}
	asking.Wait()
}

// User returns the user with a token.
func (s *Server) User(text string) (*pb.User, error) {
	token, err := identity.ParseUserToken(text)
	if err != nil {
		return nil, rpc.Errorf(rpc.Unauthenticated, "%w", err)
	}
	security, err := s.settings()
	if err != nil {
		return nil, err
	}
	hash := token.Hash()
	for _, user := range security.GetUsers() {
		if string(user.GetHash()) != string(storedHash(hash, user.GetApps())) {
			continue
		}
		if at := user.GetExpiresAt(); at != nil && s.cluster.Clock().Expired(at.AsTime()) {
			return nil, rpc.Errorf(rpc.Unauthenticated, "the token %q expired at %s; ask for a new one", user.GetName(),
				at.AsTime().Format(time.RFC3339))
		}
		return user, nil
	}
	return nil, rpc.Errorf(rpc.Unauthenticated, "the token is unknown or was revoked; `wasmatrix token create` makes a new one")
}

const (
	// trustEvery is how often a node that doesn't vote asks a voter for revoked nodes and new keys.
	trustEvery = 10 * time.Second
	// earlyAsks is how many changes of the cluster in a row make it ask sooner.
	earlyAsks = 5
	// trustTimeout limits such a call.
	trustTimeout = 3 * time.Second
)

// Run keeps the node's identity and its files up to date, and ends the sessions of revoked users,
// until ctx ends. It returns an error if the node was revoked.
func (s *Server) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var work sync.WaitGroup
	defer work.Wait()
	defer cancel()
	work.Go(func() { s.endSessions(ctx) })
	for rounds := newRounds(); ; {
		changed, led := s.fsm.Changed(), s.cluster.Changed()
		err := s.follow(ctx, rounds)
		if err != nil && ctx.Err() == nil {
			s.log.WarnContext(ctx, "could not update who may use the cluster; retrying", "err", err)
		}
		if err := s.checkRevoked(ctx, rounds.due && (err != nil || s.cluster.Leadership().NodeID == "")); err != nil {
			return err
		}
		if !rounds.wait(ctx, changed, led) {
			return nil
		}
	}
}

// rounds decides when a node asks a voter. In an overloaded cluster, members seem to die and return
// all the time. If all nodes asked after each such change, they would keep the voters overloaded.
type rounds struct {
	due   bool // this is a regular round
	next  <-chan time.Time
	early *rate.Limiter // for the rounds after changes
}

func newRounds() *rounds { return &rounds{early: rate.NewLimiter(rate.Every(3*trustEvery), earlyAsks)} }

func (r *rounds) mayAsk() bool { return r.due || r.early.Allow() }

// wait waits for a change or for the next regular round. It reports whether ctx still lasts.
func (r *rounds) wait(ctx context.Context, metadata, members <-chan struct{}) bool {
	if r.due || r.next == nil {
		r.due, r.next = false, time.After(trustEvery/2+rand.N(trustEvery)) //nolint:gosec // not a secret
	}
	select {
	case <-metadata:
	case <-members:
	case <-r.next:
		r.due = true
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
