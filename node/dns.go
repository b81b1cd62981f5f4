package node

import (
	"context"
	"net"

	"github.com/wasmatrix/wasmatrix/ingress/autodns"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// openDNS creates what keeps the DNS records of routes while this node leads.
func (n *node) openDNS(context.Context) error {
	n.dns = autodns.New(autodns.Config{
		Cluster: n.cluster, Metadata: n.fsm, Names: n.ingress.PublicNames, Leader: pb.NewDNSServiceClient(n.conn), Log: n.cfg.Log,
		Node: func(id, addr string) pb.DNSServiceClient { return pb.NewDNSServiceClient(n.peers.Conn(id, addr)) },
	})
	if host, _, _ := net.SplitHostPort(n.ingressAddr()); net.ParseIP(host).IsUnspecified() {
		n.registration.Capabilities = append(n.registration.Capabilities, autodns.AllAddresses)
	}
	return nil
}
