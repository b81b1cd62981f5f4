package rpc

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// Each attempt once ended after two seconds, so nobody ever connected to such a node.
func TestNodeThatIsSlowToAnswerIsReachedByALaterAttempt(t *testing.T) {
	voter, agent := startMembers(t, nil)
	slow, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var work sync.WaitGroup
	defer work.Wait()
	defer slow.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	work.Go(func() {
		for from, err := slow.Accept(); err == nil; from, err = slow.Accept() {
			work.Go(func() {
				defer from.Close()
				retry.Pause(ctx, connectTimeout+time.Second)
				if to, err := net.Dial("tcp", voter.addr); err == nil { // the caller sees a failure
					Join(from, to)
				}
			})
		}
	})
	peers := NewPeers(agent.Keeper)
	defer peers.Close()
	call := func(ctx context.Context) error { return healthy(ctx, peers.Conn("v", slow.Addr().String())) }
	for range 2 {
		if call(ctx) == nil {
			t.Fatal("a call has waited for the slow node")
		}
	}
	if err := Retry(ctx, call); err != nil {
		t.Error(err)
	}
}

func TestCallDoesNotWaitLongForANodeThatFreezesAfterItsHandshake(t *testing.T) {
	voter, agent := startMembers(t, nil)
	port, err := Listen("127.0.0.1:0", voter.Keeper, nil)
	if err != nil {
		t.Fatal(err)
	}
	runPort(t, port) // no server takes its connections
	peers := NewPeers(agent.Keeper)
	defer peers.Close()
	ctx, cancel := context.WithTimeout(t.Context(), handshakePatience.Most)
	defer cancel()
	if err := healthy(ctx, peers.Conn("v", port.Addr().String())); CodeOf(err) != CommunicationFailure {
		t.Errorf("got %v", err)
	}
}
