package access

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/internal/clock/clocktest"
	"github.com/wasmatrix/wasmatrix/internal/freeport"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, reason string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("got %v, want an error with %q", err, reason)
	}
}

func newApplicant(t *testing.T) *Applicant {
	t.Helper()
	write := func(name, content string) error { return os.WriteFile(name, []byte(content), 0o600) }
	return &Applicant{
		NodeID: uuid.NewString(), Files: Files{Dir: t.TempDir(), Write: write}, Log: slog.New(slog.DiscardHandler),
		Explain: func(_ string, err error) error { return err },
	}
}

// serve serves the AccessService until the test ends.
func serve(t *testing.T, id *identity.Keeper, service pb.AccessServiceServer) *rpc.Port {
	t.Helper()
	port, err := rpc.Listen("127.0.0.1:0", id, nil)
	must(t, err)
	g := rpc.NewServer(rpc.ServerConfig{})
	pb.RegisterAccessServiceServer(g, service)
	var work sync.WaitGroup
	work.Go(func() { _ = port.Run(t.Context()) }) // if one of both fails, so do the calls
	work.Go(func() { _ = g.Serve(port.GRPC()) })
	t.Cleanup(func() { g.Stop(); work.Wait() })
	return port
}

// leadAlone returns the leader of a cluster with one voter and an old authority, and its address.
func leadAlone(t *testing.T) (s *Server, addr string) {
	t.Helper()
	a := newApplicant(t)
	security, err := newSecurity(nil)
	must(t, err)
	a.Saved = security
	s, addr, _ = runNode(t, a)
	return s, addr
}

// runNode runs a node until stop is called or the test ends. A founder leads when it returns.
func runNode(t *testing.T, a *Applicant) (s *Server, addr string, stop func()) {
	t.Helper()
	admitted, err := Admit(t.Context(), *a)
	must(t, err)
	s = New(admitted.Identity, nil, raftfsm.New(), rpc.NewPeers(admitted.Identity), a.Files, func(*pb.Event) {}, a.Log)
	addr = startCluster(t, s, a, admitted.Founder)
	running, cancel := context.WithCancel(t.Context())
	work, ctx := errgroup.WithContext(running)
	work.Go(func() error { return s.cluster.Run(ctx) })
	stop = sync.OnceFunc(func() {
		cancel()
		must(t, errors.Join(work.Wait(), s.cluster.Close(), s.peers.Close()))
	})
	t.Cleanup(stop)
	for admitted.Founder && (!s.cluster.Leadership().Self || !s.cluster.Votes()) {
		if !retry.Pause(ctx, time.Millisecond) {
			t.FailNow()
		}
	}
	must(t, s.restore(ctx))
	return s, addr, stop
}

// startCluster gives a server its port and its cluster, and returns its address.
func startCluster(t *testing.T, s *Server, a *Applicant, founder bool) string {
	t.Helper()
	port := serve(t, s.identity, s)
	ip, gossipPort := "127.0.0.1", int(netip.MustParseAddrPort(freeport.Addr(t)).Port())
	c, err := cluster.New(cluster.Config{
		NodeID: a.NodeID, NodeName: a.NodeID, DataDir: a.Files.Dir, Bind: ip, Advertise: ip, GossipPort: gossipPort, Join: a.Join,
		RPCPort: port.Addr().(*net.TCPAddr).Port, Identity: s.identity, Founder: founder, Strangers: port.Take,
	}, s.fsm, func() cluster.StreamLayer { return port.RaftStream(port.Addr().String()) })
	must(t, err)
	s.cluster = c
	must(t, s.cluster.Start(t.Context()))
	return port.Addr().String()
}

// askAt asks for a certificate until an attempt ends in time.
func askAt(t *testing.T, addr, nodeID string, known *identity.Identity, token *identity.JoinToken) error {
	t.Helper()
	key, err := identity.NewKey()
	must(t, err)
	for {
		_, err := askOne(t.Context(), addr, &pb.AdmitNodeRequest{NodeId: nodeID}, key, known, token)
		if rpc.CodeOf(err) != rpc.Timeout {
			return err
		}
	}
}

func TestOnlyNewNodesWithTheTokenAndMembersWithTheirKeyAreAdmitted(t *testing.T) {
	s, addr := leadAlone(t)
	token, err := identity.ParseJoinToken(s.fsm.Security().GetJoinTokens()["agent"])
	must(t, err)
	authority, err := authorityOf(s.fsm.Security())
	must(t, err)
	id, wrong := uuid.NewString(), identity.NewJoinToken(identity.Agent)
	expired, err := authority.Admit(identity.Node{ID: id, Role: identity.Agent}, time.Now().AddDate(0, -6, 0))
	must(t, err)
	if err := askAt(t, addr, id, nil, &wrong); rpc.CodeOf(err) != rpc.Unauthenticated {
		t.Errorf("with a wrong token: %v", err)
	}
	_, err = s.AdmitNode(t.Context(), &pb.AdmitNodeRequest{NodeId: id, Certificate: expired.Certificate.Raw})
	wantError(t, err, "over TLS")
	_, err = s.GetJoinToken(t.Context(), &pb.GetJoinTokenRequest{Role: "agents", Rotate: true})
	wantError(t, err, "want voter or agent")
	wantError(t, askAt(t, addr, identity.VoterName, nil, &token), "is not a node id")
	wantError(t, askAt(t, addr, id, expired, nil), "no longer knows its key")
	must(t, askAt(t, addr, id, nil, &token))

	node := &pb.Node{NodeId: id, Name: "n2", KeyHash: identity.KeyHash(expired.Certificate)}
	must(t, s.cluster.Apply(t.Context(), &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: node}}}))
	wantError(t, askAt(t, addr, id, nil, &token), "is already a member")
	wantError(t, askAt(t, addr, uuid.NewString(), expired, nil), "belongs to another node")
	must(t, askAt(t, addr, id, expired, nil))

	_, err = s.RevokeNode(t.Context(), &pb.RevokeNodeRequest{Node: s.identity.Current().Node.ID})
	wantError(t, err, "is the leader")
	_, err = s.RevokeNode(t.Context(), &pb.RevokeNodeRequest{Node: "n3"})
	wantError(t, err, "there is no node")
	_, err = s.RevokeNode(t.Context(), &pb.RevokeNodeRequest{Node: "n2"})
	must(t, err)
	wantError(t, askAt(t, addr, id, expired, nil), "was revoked")

	must(t, s.change(t.Context(), func(security *pb.Security) error {
		security.RevokedNodeIds = []string{s.identity.Current().Node.ID}
		return nil
	}))
	wantError(t, s.Run(t.Context()), "was revoked")
}

func TestTokenWorksWithinItsRightsUntilItExpiresOrIsRevoked(t *testing.T) {
	s, _ := leadAlone(t)
	ctx, tokens := t.Context(), map[string]string{}
	for _, req := range []*pb.CreateTokenRequest{
		{Name: "otto", Role: "operator"}, {Name: "vera", Role: "viewer"}, {Name: "ci", Role: "operator", Apps: []string{"shop"}},
	} {
		resp, err := s.CreateToken(ctx, req)
		must(t, err)
		tokens[req.GetName()] = resp.GetToken()
		if _, err := s.MessageSession(ctx, resp.GetToken()); (err == nil) != (req.GetName() == "otto") {
			t.Errorf("messages for %v: %v", req, err)
		}
	}
	for reason, req := range map[string]*pb.CreateTokenRequest{
		"already a token":   {Name: "otto", Role: "admin"},
		"expire at once":    {Name: "new", Role: "viewer", ExpiresAt: timestamppb.Now()},
		"want viewer":       {Name: "new", Role: "root"},
		"the whole cluster": {Name: "new", Role: "admin", Apps: []string{"shop"}},
	} {
		_, err := s.CreateToken(ctx, req)
		wantError(t, err, reason)
	}
	_, err := s.RevokeToken(ctx, &pb.RevokeTokenRequest{Name: "new"})
	wantError(t, err, "there is no token")
	_, err = s.RevokeToken(ctx, &pb.RevokeTokenRequest{Name: "vera"})
	must(t, err)
	must(t, s.change(ctx, func(security *pb.Security) error {
		security.Users[0].ExpiresAt = timestamppb.Now()
		return nil
	}))
	for name, reason := range map[string]string{"otto": "expired", "vera": "was revoked"} {
		_, err := s.User(tokens[name])
		wantError(t, err, reason)
	}
}

// impostor admits everybody, but knows no join token.
type impostor struct {
	pb.UnimplementedAccessServiceServer
}

func (impostor) AdmitNode(context.Context, *pb.AdmitNodeRequest) (*pb.AdmitNodeResponse, error) {
	return &pb.AdmitNodeResponse{}, nil
}

func TestNodeAndAnotherClusterDoNotTrustEachOther(t *testing.T) {
	a, token, theirToken := newApplicant(t), identity.NewJoinToken(identity.Voter), identity.NewJoinToken(identity.Voter)
	a.Token = &theirToken
	theirs, err := Admit(t.Context(), *a)
	must(t, err)
	own, err := newApplicant(t).found()
	must(t, err)
	addr := serve(t, theirs.Identity, impostor{}).Addr().String()
	wantError(t, askAt(t, addr, own.Node.ID, own, nil), identity.ErrOtherCluster.Error())
	wantError(t, askAt(t, addr, own.Node.ID, nil, &token), identity.ErrWrongToken.Error())
	addr = serve(t, theirs.Identity, newFounding(a)).Addr().String()
	if err := askAt(t, addr, own.Node.ID, nil, &token); rpc.CodeOf(err) != rpc.Unauthenticated {
		t.Errorf("a founder answers a wrong token with %v", err)
	}
	must(t, askAt(t, addr, own.Node.ID, nil, &theirToken))
}

func TestNodeDoesNotRunWithACopiedIdentity(t *testing.T) {
	a := newApplicant(t)
	_, err := Admit(t.Context(), *a)
	must(t, err)
	a.NodeID = uuid.NewString()
	_, err = Admit(t.Context(), *a)
	wantError(t, err, "belongs to node")
}

func TestOnlyAVoterWithItsOwnAuthorityFoundsAQuorum(t *testing.T) {
	ours, err := newSecurity(nil)
	must(t, err)
	theirs, err := newSecurity(nil)
	must(t, err)
	id, err := issueOwn(ours, "n1", time.Now())
	must(t, err)
	s := &Server{identity: identity.NewKeeper(id), fsm: raftfsm.New(), files: Files{Dir: t.TempDir()}}
	must(t, s.CheckFounder(ours))
	wantError(t, s.CheckFounder(nil), "never voted")
	wantError(t, s.CheckFounder(theirs), "another authority")
	id.Node.Role = identity.Agent
	wantError(t, s.CheckFounder(ours), "token for agents")
}

// lateClock admits nodes like its server, but its clock is a day behind.
type lateClock struct{ *Server }

func (c lateClock) AdmitNode(ctx context.Context, req *pb.AdmitNodeRequest) (*pb.AdmitNodeResponse, error) {
	resp, err := c.Server.AdmitNode(ctx, req)
	if err == nil {
		resp.Now = timestamppb.New(time.Now().AddDate(0, 0, -1))
	}
	return resp, err
}

func TestNodeJoinsOnlyWithATokenAndTheTimeOfTheCluster(t *testing.T) {
	t.Parallel()
	s, _ := leadAlone(t)
	a := newApplicant(t)
	a.Join = []string{serve(t, s.identity, lateClock{s}).Addr().String()}
	_, err := Admit(t.Context(), *a)
	wantError(t, err, "needs --join-token")
	token, err := identity.ParseJoinToken(s.fsm.Security().GetJoinTokens()["agent"])
	must(t, err)
	a.Token = &token
	_, err = Admit(t.Context(), *a)
	wantError(t, err, "ahead of that of the other node")
}

func TestNodeTakesNoRenewalFromAVoterWithAnotherTime(t *testing.T) {
	t.Parallel()
	voter, _ := leadAlone(t)
	a := newApplicant(t)
	a.NodeID = voter.identity.Current().Node.ID
	a.Join = []string{serve(t, voter.identity, lateClock{voter}).Addr().String()}
	s := New(voter.identity, nil, raftfsm.New(), voter.peers, a.Files, voter.announce, a.Log)
	startCluster(t, s, a, false) // it doesn't run, so it knows only that address
	t.Cleanup(func() { must(t, s.cluster.Close()) })
	_, err := s.askRenewal(t.Context(), s.identity.Current())
	for err != nil && rpc.CodeOf(err) == rpc.Timeout {
		_, err = s.askRenewal(t.Context(), s.identity.Current())
	}
	wantError(t, err, "ahead of that of the other node")
}

// A node that is elected right after its start has the settings of its snapshot.
func TestLeaderHandsOutNoJoinTokenBeforeItHasAppliedItsLog(t *testing.T) {
	t.Parallel()
	s, _, stop := runNode(t, newApplicant(t))
	stop()
	if resp, err := s.GetJoinToken(t.Context(), &pb.GetJoinTokenRequest{Role: "agent"}); err == nil || resp.GetToken() != "" {
		t.Errorf("got %v, %v", resp, err)
	}
}

func TestSlowClockAcceptsNoExpiredToken(t *testing.T) {
	s, _, stop := runNode(t, newApplicant(t))
	req := &pb.CreateTokenRequest{Name: "vera", Role: "viewer", ExpiresAt: timestamppb.New(time.Now().Add(time.Hour))}
	resp, err := s.CreateToken(t.Context(), req)
	must(t, err)
	stop() // each second, a running node would tell its clock that it is the only voter
	s.cluster.Clock().SetVoters(nil)
	_, err = s.User(resp.GetToken())
	must(t, err)
	clocktest.SetAhead(s.cluster.Clock(), -2*time.Hour)
	_, err = s.User(resp.GetToken())
	wantError(t, err, "expired")
}

// certify gives a node a certificate that was issued at another time.
func certify(t *testing.T, s, voter *Server, at time.Time) {
	t.Helper()
	authority, err := authorityOf(voter.fsm.Security())
	must(t, err)
	old := s.identity.Current()
	cert, err := authority.Issue(old.Node, old.Key().Public(), at)
	must(t, err)
	id, err := identity.New(cert, old.Authority.Raw, old.GossipKeys, old.Key())
	must(t, err)
	s.identity.Replace(id)
	must(t, s.store())
}

// A clock was 40 days ahead for seconds. The others then rejected the node for 40 days.
func TestVoterReplacesACertificateFromTheFuture(t *testing.T) {
	s, _ := leadAlone(t)
	for _, lacksSettings := range []bool{false, true} { // as after a start, until a leader reaches the node
		certify(t, s, s, time.Now().Add(40*day))
		if lacksSettings {
			s = New(s.identity, s.cluster, raftfsm.New(), s.peers, s.files, s.announce, s.log)
		}
		err := s.follow(t.Context(), newRounds()) // without settings, a leader also fails to restore them
		if cert := s.identity.Current().Certificate; !identity.ValidAt(cert, time.Now()) {
			t.Errorf("the certificate is valid from %s: %v", cert.NotBefore, err)
		}
	}
}

func TestNodeKeepsAValidCertificateUntilItHasHeardOthers(t *testing.T) {
	s, _ := leadAlone(t)
	certify(t, s, s, time.Now().Add(-15*day))
	admitted, err := Admit(t.Context(), Applicant{NodeID: s.identity.Current().Node.ID, Files: s.files, Log: s.log})
	must(t, err)
	if !admitted.Identity.Current().Certificate.Equal(s.identity.Current().Certificate) {
		t.Error("the node has renewed its certificate by a clock that nobody has confirmed")
	}
}

// A sole node whose clock was ahead at the founding served nothing until that date came.
func TestVoterRenewsItsCertificateAtATimeBeforeTheFounding(t *testing.T) {
	s, _ := leadAlone(t)
	corrected := time.Now().AddDate(-2, 0, 0)
	id, err := s.successor(t.Context(), s.identity.Current(), s.files.readSecurity, corrected)
	must(t, err)
	if !identity.ValidAt(id.Certificate, corrected) || !identity.ValidAt(id.Authority, corrected) {
		t.Errorf("the certificate is valid from %s, and the authority from %s", id.Certificate.NotBefore, id.Authority.NotBefore)
	}
}
