package rpc

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// watch opens a stream from one node to another and waits for its first message.
func watch(t *testing.T, from member, id, addr string) grpc.ServerStreamingClient[healthpb.HealthCheckResponse] {
	t.Helper()
	peers := NewPeers(from.Keeper)
	t.Cleanup(func() { _ = peers.Close() })
	conn := peers.Conn(id, addr)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	t.Cleanup(cancel)
	stream, err := healthpb.NewHealthClient(conn).Watch(ctx, &healthpb.HealthCheckRequest{})
	if err == nil {
		_, err = stream.Recv()
	}
	if err != nil {
		t.Fatal(err)
	}
	return stream
}

// Agents keep their streams of reports open for months, and Raft its connections.
func TestRevokingANodeEndsItsOpenConnections(t *testing.T) {
	voter, agent := startMembers(t, nil)
	p, err := Listen("127.0.0.1:0", voter.Keeper, nil)
	if err != nil {
		t.Fatal(err)
	}
	stream := p.RaftStream(p.Addr().String())
	runPort(t, p)
	conn, err := newRaftStream(raftByte, "x:1", agent.Keeper).Dial(raft.ServerAddress(p.Addr().String()), 5*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	accepted, err := stream.Accept()
	if err != nil {
		t.Fatal(err)
	}
	from, to := watch(t, agent, "v", voter.addr), watch(t, voter, "a", agent.addr)
	ended := make(chan string, 3)
	go func() { _, _ = from.Recv(); ended <- "a stream that the node opened" }()
	go func() { _, _ = to.Recv(); ended <- "a stream to the node" }()
	go func() { _, _ = accepted.Read(make([]byte, 1)); ended <- "a Raft connection" }()

	voter.Revoke([]string{"a"})
	for n := range 3 {
		select {
		case <-ended:
		case <-time.After(5 * time.Second):
			t.Fatalf("only %d of 3 connections ended", n)
		}
	}
}

// Gossip can be wrong on both sides, or forged by an agent.
func TestUsersAreNotPassedInACircle(t *testing.T) {
	voter, _ := startMembers(t, nil)
	var ports [2]*Port
	for i := range ports {
		p, err := Listen("127.0.0.1:0", voter.Keeper, nil)
		if err != nil {
			t.Fatal(err)
		}
		p.PassUsersTo(func() string { return ports[1-i].Addr().String() })
		ports[i] = p
	}
	var accepted atomic.Int32
	for _, p := range ports {
		p.ln = countingListener{p.ln, &accepted}
		runPort(t, p)
	}
	conn, err := tls.Dial("tcp", ports[0].Addr().String(), identity.ToCluster(voter.Current().Fingerprint(), http2))
	if err == nil {
		_ = conn.Close()
		t.Error("a node that doesn't vote serves a user")
	}
	if n := accepted.Load(); n != 2 {
		t.Errorf("one connection of a user became %d", n)
	}
}

type countingListener struct {
	net.Listener

	accepted *atomic.Int32
}

func (l countingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.accepted.Add(1)
	}
	return conn, err
}
