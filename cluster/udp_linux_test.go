//go:build !portable

package cluster

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
)

// tcpOnly is a firewall in front of a node's gossip. It passes on TCP, and counts the pings.
type tcpOnly struct {
	pings     atomic.Int64
	losesPing atomic.Bool // the next one
}

func behindTCPOnly(t *testing.T, cfg *Config) *tcpOnly {
	t.Helper()
	cfg.Advertise, _ = host(t)
	cfg.TimingMultiplier = 2 // a suspect has three seconds to refute
	listener, err := net.Listen("tcp", gossipAddr(*cfg))
	if err != nil {
		t.Fatal(err)
	}
	f, target := &tcpOnly{}, hostPort(cfg.Bind, cfg.GossipPort)
	var work sync.WaitGroup
	t.Cleanup(func() { _ = listener.Close(); work.Wait() })
	work.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			work.Go(func() { f.pass(conn, target) })
		}
	})
	return f
}

// pass closes a connection after any error, which the nodes then see.
func (f *tcpOnly) pass(from net.Conn, target string) {
	defer from.Close()
	request := bufio.NewReader(from)
	if kind, err := request.Peek(1); err == nil && kind[0] == pingType {
		f.pings.Add(1)
		if f.losesPing.Swap(false) {
			return
		}
	}
	to, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	var answer sync.WaitGroup
	answer.Go(func() { _, _ = io.Copy(from, to); _ = from.Close() })
	_, _ = io.Copy(to, request)
	_ = to.Close()
	answer.Wait()
}

// A node without UDP never heard that it was suspected. After one lost ping it counted as dead for
// seconds, and the keys that it led were unavailable.
func TestNodeWithoutUDPOutlastsALostPing(t *testing.T) {
	t.Parallel()
	first := config(t, "n1")
	behindTCPOnly(t, &first)
	second := config(t, "n2", gossipAddr(first))
	firewall := behindTCPOnly(t, &second)
	n := start(t, first)
	start(t, second)
	waitPings := func(more int64) {
		t.Helper()
		want := firewall.pings.Load() + more
		waitFor(t, "pings over TCP", func() string {
			if got := firewall.pings.Load(); got < want {
				return fmt.Sprintf("%d of %d", got, want)
			}
			return ""
		})
	}
	waitPings(2)
	before := n.roster.get(second.NodeID)
	firewall.losesPing.Store(true)
	waitPings(5)
	if now := n.roster.get(second.NodeID); !now.since.Equal(before.since) {
		t.Error("the node was declared dead")
	}
}
