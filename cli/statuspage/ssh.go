package statuspage

import (
	"context"
	"net"
	"net/http"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/tunnel"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// transportFor returns a transport that reaches the page in the same way as the client reaches the
// cluster. Through SSH, any host of the login may serve the page.
func transportFor(ctx context.Context, c *client.Client, authority identity.Fingerprint) (*http.Transport, error) {
	if len(c.To.SSH) == 0 {
		return &http.Transport{TLSClientConfig: identity.ToCluster(authority)}, nil
	}
	resp, err := client.Ask(ctx, c, c.Control.ListMembers, &pb.ListMembersRequest{})
	if err != nil {
		return nil, err
	}
	dialer := &tunnel.Dialer{Authority: authority}
	for _, host := range c.To.SSH {
		for _, m := range resp.GetMembers() {
			if m.GetRpcAddr() == host.Addr && m.GetState() == "alive" {
				dialer.Hosts = append(dialer.Hosts, tunnel.Host{Target: host.Target, Addr: m.GetHttpAddr()})
			}
		}
	}
	return &http.Transport{
		DialTLSContext: func(context.Context, string, string) (net.Conn, error) { return dialer.Dial(ctx) },
		// All requests of the browser share one ssh process.
		ForceAttemptHTTP2: true, MaxConnsPerHost: 1,
		HTTP2: &http.HTTP2Config{SendPingTimeout: c.Timeout, PingTimeout: c.Timeout},
	}, nil
}
