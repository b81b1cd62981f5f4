package rpc

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/tap"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// member is a node of a test cluster with a port and a server.
type member struct {
	*identity.Keeper

	addr   string
	server *grpc.Server
}

// startMembers starts two nodes of the same cluster: a voter and an agent.
func startMembers(t *testing.T, users map[string]*pb.User) (voter, agent member) {
	t.Helper()
	authority, err := identity.NewAuthority()
	if err != nil {
		t.Fatal(err)
	}
	start := func(node identity.Node) member {
		id, err := authority.Admit(node, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		m := member{Keeper: identity.NewKeeper(id)}
		p, err := Listen("127.0.0.1:0", m.Keeper, nil)
		if err != nil {
			t.Fatal(err)
		}
		if node.Role == identity.Agent {
			p.PassUsersTo(func() string { return voter.addr })
		}
		runPort(t, p)
		session := func(ctx context.Context, token string) (context.Context, *pb.User, error) {
			if user := users[token]; user != nil {
				return ctx, user, nil
			}
			return ctx, nil, Errorf(Unauthenticated, "unknown token")
		}
		m.server = NewServer(ServerConfig{Access: &Access{Self: node, Session: session}})
		serve(t, p, m.server)
		m.addr = p.Addr().String()
		return m
	}
	voter = start(identity.Node{ID: "v", Role: identity.Voter})
	return voter, start(identity.Node{ID: "a", Role: identity.Agent})
}

func TestNodesRecognizeEachOther(t *testing.T) {
	noLeaks(t)
	voter, agent := startMembers(t, nil)
	call := func(from member, id, addr string) error {
		peers := NewPeers(from.Keeper)
		defer peers.Close()
		conn := peers.Conn(id, addr)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		return healthy(ctx, conn)
	}
	if err := errors.Join(call(agent, "v", voter.addr), call(voter, "a", agent.addr)); err != nil {
		t.Errorf("nodes can't call each other: %v", err)
	}
	// Whoever can lie in gossip could otherwise receive another node's orders.
	if err := call(agent, "a", voter.addr); err == nil {
		t.Error("a node was taken for another one")
	}
	voter.Revoke([]string{"a"})
	if err := call(agent, "v", voter.addr); err == nil {
		t.Error("a revoked node can still call")
	}
}

// Agents must not see the tokens of users.
func TestAgentsPassUsersOnToAVoter(t *testing.T) {
	noLeaks(t)
	users := map[string]*pb.User{}
	voter, agent := startMembers(t, users)
	token := identity.NewUserToken(voter.Current().Fingerprint())
	users[token.Reveal()] = &pb.User{Name: "otto", Role: "viewer"}
	for _, addr := range []string{voter.addr, agent.addr} {
		conn, err := Dial(addr, &token)
		if err != nil {
			t.Fatal(err)
		}
		if err := healthy(t.Context(), conn); err != nil {
			t.Errorf("through %s: %v", addr, err)
		}
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	}
}

func TestUsersReachTheNextNodeIfOneIsDown(t *testing.T) {
	noLeaks(t)
	users := map[string]*pb.User{}
	voter, agent := startMembers(t, users)
	token := identity.NewUserToken(voter.Current().Fingerprint())
	users[token.Reveal()] = &pb.User{Name: "otto", Role: "viewer"}
	conn, err := Dial("127.0.0.1:1", &token, "127.0.0.1:2", agent.addr, voter.addr)
	if err != nil {
		t.Fatal(err)
	}
	if err := healthy(t.Context(), conn); err != nil {
		t.Error(err)
	}
	if err := conn.Close(); err != nil {
		t.Error(err)
	}
}

// Only voters take part in Raft. Agents may ask who leads, which package raftlink serves.
func TestAgentsAreRecognizedOnRaftConnections(t *testing.T) {
	voter, agent := startMembers(t, nil)
	for _, from := range []member{voter, agent} {
		p, err := Listen("127.0.0.1:0", voter.Keeper, nil)
		if err != nil {
			t.Fatal(err)
		}
		stream := p.RaftStream(p.Addr().String())
		runPort(t, p)
		dialer := newRaftStream(raftByte, "x:1", from.Keeper)
		accepted := make(chan net.Conn, 1)
		go func() {
			conn, err := stream.Accept()
			if err == nil {
				accepted <- conn
			}
		}()
		conn, err := dialer.Dial(raft.ServerAddress(p.Addr().String()), time.Second)
		if err != nil {
			t.Fatal(err)
		}
		got := (<-accepted).(*raftConn).IsVoter()
		if want := from.Current().Node.Role == identity.Voter; got != want {
			t.Errorf("%s counts as a voter: %t", from.Current().Node.ID, got)
		}
		_ = conn.Close()
	}
}

// A request to a node that doesn't accept it can go to another one, whatever its method is.
func TestRequestsReachOnlyTheRightNode(t *testing.T) {
	voter, agent := startMembers(t, nil)
	p, err := Listen("127.0.0.1:0", agent.Keeper, nil)
	if err != nil {
		t.Fatal(err)
	}
	links := newRaftStream(requestsByte, "x:1", voter.Keeper)
	dial := func(nodeID string) error {
		conn, err := links.DialNode(nodeID, p.Addr().String(), time.Minute)
		if err == nil {
			_ = conn.Close()
		}
		return err
	}
	runPort(t, p)
	if dial(agent.Current().Node.ID) == nil {
		t.Error("the node has accepted a connection before it takes requests")
	}
	stream := p.RequestStream(p.Addr().String())
	go func() {
		for {
			if _, err := stream.Accept(); err != nil { // the port closes the connections
				return
			}
		}
	}()
	if err := dial(agent.Current().Node.ID); err != nil {
		t.Error(err)
	}
	if dial(voter.Current().Node.ID) == nil {
		t.Error("another node has accepted the connection")
	}
	if err := stream.Close(); err != nil {
		t.Error(err)
	}
	if dial(agent.Current().Node.ID) == nil {
		t.Error("the node has accepted a connection while it stops")
	}
}

// All requests to a node that was busy for two seconds once failed.
func TestBusyNodesMayAcceptRequestsLater(t *testing.T) {
	t.Parallel()
	p := startPort(t)
	stream := p.RequestStream(p.Addr().String())
	accept := time.AfterFunc(connectTimeout+time.Second, func() { _, _ = stream.Accept() }) // the port closes the connection
	defer accept.Stop()
	conn, err := newRaftStream(requestsByte, "x:1", nil).DialNode("n", p.Addr().String(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close()
}

// Whoever may call little could otherwise fill the memory with sessions.
func TestSessionOfARefusedCallEnds(t *testing.T) {
	var session context.Context
	open := func(ctx context.Context, _ string) (context.Context, *pb.User, error) {
		session = ctx
		return ctx, &pb.User{Name: "otto", Role: "viewer"}, nil
	}
	g := &gate{allowed: allowedCallers(), cfg: Access{Session: open}}
	stop := &tap.Info{
		FullMethodName: pb.ControlPlaneService_StopInstance_FullMethodName, Header: metadata.Pairs(tokenHeader, "secret"),
	}
	if _, err := g.admit(t.Context(), stop); CodeOf(err) != PermissionDenied {
		t.Fatalf("a viewer stops an instance: %v", err)
	}
	if session.Err() == nil {
		t.Error("the session is still open")
	}
}

func TestRevokedNodeCannotCallOverAnOpenConnection(t *testing.T) {
	voter, agent := startMembers(t, nil)
	state := tls.ConnectionState{PeerCertificates: []*x509.Certificate{agent.Current().Certificate}}
	ctx := peer.NewContext(t.Context(), &peer.Peer{AuthInfo: credentials.TLSInfo{State: state}})
	g := &gate{allowed: allowedCallers(), cfg: Access{Revoked: voter.IsRevoked}}
	for _, revoked := range []string{"another", "a"} {
		voter.Revoke([]string{revoked})
		_, err := g.admit(ctx, &tap.Info{FullMethodName: pb.ControlPlaneService_RenewContact_FullMethodName})
		if (err != nil) != (revoked == "a") {
			t.Errorf("after %s was revoked: %v", revoked, err)
		}
	}
}

func TestOnlyVotersActForOtherNodesAndStrangersMustSignIn(t *testing.T) {
	voter, agent := startMembers(t, nil)
	g, renew := &gate{allowed: allowedCallers()}, &tap.Info{FullMethodName: pb.ControlPlaneService_RenewContact_FullMethodName}
	if _, err := g.admit(t.Context(), renew); CodeOf(err) != Unauthenticated {
		t.Errorf("a stranger gets %v", err)
	}
	for _, from := range []member{voter, agent} {
		state := tls.ConnectionState{PeerCertificates: []*x509.Certificate{from.Current().Certificate}}
		ctx, err := g.admit(peer.NewContext(t.Context(), &peer.Peer{AuthInfo: credentials.TLSInfo{State: state}}), renew)
		if err != nil {
			t.Fatal(err)
		}
		for nodeID, want := range map[string]bool{"a": true, "another": from.MayVote()} {
			if err := OnlyNode(ctx, nodeID); (err == nil) != want {
				t.Errorf("%s acts for %s: %v", from.Current().Node.ID, nodeID, err)
			}
		}
	}
}
