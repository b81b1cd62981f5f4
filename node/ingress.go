package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"syscall"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/ingress"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// openIngress creates the ingress, and opens its port unless that is turned off.
func (n *node) openIngress(ctx context.Context) (err error) {
	n.passed = n.port.RequestStream(n.addr(n.cfg.RPCPort))
	n.ingress, err = ingress.New(ingress.Config{
		NodeID: n.registration.GetNodeId(), Guests: n.agent, IsBusy: n.agent.IsBusy,
		Links: n.passed, Obey: n.agent.Obey, Log: n.cfg.Log,
		Alive: objectCluster{node: n}.Alive, AllowCall: n.allowCall, IsPublic: n.agent.IsPublic, HideSecrets: n.agent.HideSecrets,
		Sick: n.sick, SlowLink: n.cluster.SlowLink,
		Nodes: func() (alive []ingress.Node) {
			for _, m := range n.cluster.Members() {
				if m.State == "alive" {
					alive = append(alive, ingress.Node{ID: m.NodeID, Addr: m.RPCAddr})
				}
			}
			return alive
		},
		IsNode: func(addr netip.Addr) bool {
			return slices.ContainsFunc(n.cluster.Members(), func(m cluster.Member) bool {
				known, err := netip.ParseAddrPort(m.GossipAddr)
				return err == nil && known.Addr() == addr
			})
		},
		TrustedProxies: n.cfg.IngressTrustedProxies, TrustForwardedHost: n.cfg.IngressTrustForwardedHost, Wrap: n.cfg.IngressWrap,
		Certificates: n.cfg.IngressTLS, AccessLog: n.cfg.AccessLog, AccessFormat: n.cfg.IngressLog, Registerer: n.metrics,
		Tracer: n.traces.Tracer(), Logbook: n.logbook, AppOf: n.agent.AppOf,
	})
	if err != nil || n.cfg.IngressPort == 0 {
		return err
	}
	addr := net.JoinHostPort(cmp.Or(n.cfg.IngressBind, n.cfg.Bind), strconv.Itoa(n.cfg.IngressPort))
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	switch {
	case err == nil:
		limit := ingress.ConnLimit()
		n.public = rpc.LimitConns(ln, limit, n.cfg.Log)
		n.registration.IngressUrl = n.ingressURL()
		return n.openPlain(ctx, limit)
	case n.cfg.IngressOptional && errors.Is(err, syscall.EADDRINUSE):
		n.cfg.Log.WarnContext(ctx, "the port for HTTP requests to guests is taken, so this node receives none; "+
			"choose another --ingress-port", "addr", addr)
		return nil
	}
	return portError("--ingress-port", err)
}

// openPlain opens the ports for plain HTTP next to one for HTTPS, unless they are turned off.
func (n *node) openPlain(ctx context.Context, limit *rpc.Limit) error {
	for _, p := range []struct {
		flag     string
		port     int
		optional bool
	}{{"--ingress-redirect-port", n.cfg.RedirectPort, n.cfg.RedirectOptional}, {"--ingress-former-port", n.cfg.FormerPort, true}} {
		if p.port == 0 {
			continue
		}
		addr := net.JoinHostPort(cmp.Or(n.cfg.IngressBind, n.cfg.Bind), strconv.Itoa(p.port))
		ln, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
		switch {
		case err == nil:
			n.plain = append(n.plain, rpc.LimitConns(ln, limit, n.cfg.Log))
		case p.optional:
			n.cfg.Log.WarnContext(ctx, "a port for plain HTTP can't be opened, so this node doesn't redirect to HTTPS there; "+
				"free it, or choose another one", "setting", p.flag, "addr", addr, "err", err)
		default:
			return portError(p.flag, err)
		}
	}
	if len(n.plain) > 0 && n.cfg.ACME.Email != "" {
		n.registration.PlainUrl = n.urlOf("http", n.plain[0])
	}
	return nil
}

func portError(flag string, err error) error {
	if errors.Is(err, syscall.EACCES) {
		return fmt.Errorf("open %s: %w; ports below 1024 need root, the capability CAP_NET_BIND_SERVICE, "+
			"or `sysctl net.ipv4.ip_unprivileged_port_start=80`", flag, err)
	}
	return fmt.Errorf("open %s: %w", flag, err)
}

// requests returns how many HTTP requests the node has received for each route.
func (n *node) requests() []*pb.RouteRequests { return n.ingress.Requests() }

// ingressAddr returns the address of the ingress, or "" without one.
func (n *node) ingressAddr() string {
	if n.public == nil {
		return ""
	}
	return n.public.Addr().String()
}

// ingressURL returns the URL at which others reach the open ingress.
func (n *node) ingressURL() string {
	if n.cfg.IngressTLS != "" || n.cfg.ACME.Email != "" {
		return n.urlOf("https", n.public)
	}
	return n.urlOf("http", n.public)
}

func (n *node) urlOf(scheme string, ln net.Listener) string {
	host, port, _ := net.SplitHostPort(ln.Addr().String()) // it comes from a listener
	if ip := net.ParseIP(host); ip == nil || ip.IsUnspecified() {
		host = n.ip
	}
	return scheme + "://" + net.JoinHostPort(host, port)
}
