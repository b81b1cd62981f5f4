package rpc

import (
	"crypto/tls"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// Strangers choose the bytes before the TLS handshake. None of them may reach gRPC or Raft, also on
// nodes that pass users on.
func FuzzBytesBeforeTLS(f *testing.F) {
	authority, err := identity.NewAuthority()
	if err != nil {
		f.Fatal(err)
	}
	id, err := authority.Admit(identity.Node{ID: "n", Role: identity.Voter}, time.Now())
	if err != nil {
		f.Fatal(err)
	}
	for _, serverName := range []string{identity.AnyNode, identity.VoterName} {
		hello := helloFor(f, serverName)
		f.Add(hello, true)
		f.Add(append([]byte{passedByte}, hello...), false)
	}
	f.Add([]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), true)
	f.Add([]byte("\x01R\x00\x01"), false)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { _ = ln.Close() })
	f.Fuzz(func(t *testing.T, sent []byte, votes bool) {
		p := newPort(ln, identity.NewKeeper(id), nil)
		if !votes {
			p.PassUsersTo(func() string { return "127.0.0.1:1" }) // refuses connections
		}
		stream := p.RaftStream("x:1")
		ours, theirs := net.Pipe()
		var work sync.WaitGroup
		defer work.Wait()
		work.Go(func() { _, _ = io.Copy(io.Discard, theirs) })
		work.Go(func() {
			_, _ = theirs.Write(sent)
			_ = theirs.Close()
		})
		decided := make(chan struct{})
		go func() {
			defer close(decided)
			p.decide(ours)
		}()
		select {
		case <-decided:
		case <-p.grpc.conns:
			t.Fatalf("%q reached gRPC", sent)
		case <-stream.inlet.conns:
			t.Fatalf("%q reached Raft", sent)
		}
	})
}

// helloFor returns the first bytes of a TLS client.
func helloFor(f *testing.F, serverName string) []byte {
	f.Helper()
	client, server := net.Pipe()
	defer server.Close()
	go func() {
		_ = tls.Client(client, &tls.Config{ServerName: serverName, MinVersion: tls.VersionTLS13}).Handshake() // fails
		_ = client.Close()
	}()
	hello := make([]byte, 4096)
	n, err := server.Read(hello)
	if err != nil {
		f.Fatal(err)
	}
	return hello[:n]
}
