package statuspage

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/tunnel"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// patience is how long a node may take to connect, to be silent, or to answer a ping.
const patience = 3 * time.Second

// transportFor returns a transport that reaches the page in the same way as the client reaches the
// cluster. Any node may serve the page, or through SSH any host of the login.
func transportFor(ctx context.Context, c *client.Client, first string, authority identity.Fingerprint) (*http.Transport, error) {
	resp, err := client.Ask(ctx, c, c.Control.ListMembers, &pb.ListMembersRequest{})
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{ForceAttemptHTTP2: true, HTTP2: &http.HTTP2Config{SendPingTimeout: patience, PingTimeout: patience}}
	if len(c.To.SSH) == 0 {
		config := identity.ToCluster(authority, "h2", "http/1.1")
		all := &nodes{dialer: &tls.Dialer{Config: config, NetDialer: &net.Dialer{Timeout: patience}}, addrs: []string{first}}
		for _, m := range resp.GetMembers() {
			if addr := m.GetHttpAddr(); addr != "" && !slices.Contains(all.addrs, addr) {
				all.addrs = append(all.addrs, addr)
			}
		}
		transport.DialTLSContext = all.dial
		return transport, nil
	}
	dialer := &tunnel.Dialer{Authority: authority}
	for _, host := range c.To.SSH {
		for _, m := range resp.GetMembers() {
			if m.GetRpcAddr() == host.Addr && m.GetState() == "alive" {
				dialer.Hosts = append(dialer.Hosts, tunnel.Host{Target: host.Target, Addr: m.GetHttpAddr()})
			}
		}
	}
	transport.DialTLSContext = func(context.Context, string, string) (net.Conn, error) { return dialer.Dial(ctx) }
	transport.MaxConnsPerHost = 1 // all requests of the browser share one ssh process
	transport.HTTP2 = &http.HTTP2Config{SendPingTimeout: c.Timeout, PingTimeout: c.Timeout}
	return transport, nil
}

// nodes connects to the node that has answered last, or else to the next one that does.
type nodes struct {
	dialer *tls.Dialer

	mu    sync.Mutex // is held during a dial, so that only one waits for a dead node
	addrs []string
}

func (n *nodes) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var failures []error
	for range len(n.addrs) {
		conn, err := n.dialer.DialContext(ctx, "tcp", n.addrs[0])
		if err == nil || ctx.Err() != nil {
			return conn, err
		}
		failures, n.addrs = append(failures, err), append(n.addrs[1:], n.addrs[0])
	}
	return nil, errors.Join(failures...)
}
