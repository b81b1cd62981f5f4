package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/mail"
	"net/url"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/ingress/autotls"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// LetsEncrypt is the default of --ingress-acme-ca.
const LetsEncrypt = autotls.LetsEncrypt

// ParseExternalAccount parses the value of --ingress-acme-eab.
var ParseExternalAccount = autotls.ParseExternalAccount

// openAutoTLS creates the parts that get certificates for the ingress, if they are turned on.
func (n *node) openAutoTLS(ctx context.Context) (err error) {
	if n.cfg.ACME.Email == "" {
		return nil
	}
	cfg := autotls.Config{
		Settings: n.cfg.ACME, Self: autotls.Node{ID: n.id, Name: n.cfg.NodeName, Addr: n.addr(n.cfg.RPCPort)},
		Dir: filepath.Join(n.cfg.DataDir, "https"), PlainHTTP: n.plain != nil || n.public == nil, Sites: n.ingress, DNS: n.dns,
		Keys:  n.replicas.Store(autotls.Provider, capability.DefaultQuota),
		Leads: func() bool { _, self := n.replicas.Leader(); return self },
		Nodes: n.nodesWithAutoTLS, Dial: n.peers.Conn, Event: n.agent.RecordEvent, Version: n.cfg.Version, Log: n.cfg.Log,
	}
	cfg.Allow = nil
	for _, name := range n.cfg.ACME.Allow {
		cfg.Allow = append(cfg.Allow, autotls.Normal(name))
	}
	if n.certificates, err = autotls.NewKeeper(cfg); err != nil {
		return err
	}
	n.issuer = autotls.NewIssuer(cfg)
	n.ingress.UseAutomatic(n.certificates)
	n.registration.Capabilities = append(n.registration.Capabilities, fact.AutoTLS)
	host, _, _ := net.SplitHostPort(n.ingressAddr()) // empty without an ingress
	if net.ParseIP(host).IsLoopback() && cfg.Authority == LetsEncrypt {
		n.cfg.Log.WarnContext(ctx, "the ingress listens on loopback, where the ACME authority can't reach it without a proxy; "+
			"set --ingress-bind 0.0.0.0", "addr", n.ingressAddr())
	}
	return n.metrics.Register(autotls.NewCollector(n.certificates, n.issuer))
}

// nodesWithAutoTLS returns the nodes that run with --ingress-acme and may be reachable. That
// includes those that gossip hasn't seen since a restart, because the authority may ask them.
func (n *node) nodesWithAutoTLS() (all []autotls.Node) {
	for _, known := range n.fsm.Nodes() {
		m, seen := n.cluster.Member(known.GetNodeId())
		there := m.State == "alive" || m.State == "suspect" || !seen && known.GetState() == pb.NodeState_NODE_STATE_ACTIVE
		if there && slices.Contains(known.GetCapabilities(), fact.AutoTLS) {
			all = append(all, autotls.Node{ID: known.GetNodeId(), Name: known.GetName(), Addr: cmp.Or(m.RPCAddr, known.GetRpcAddr())})
		}
	}
	return all
}

// describeCertificates returns the certificates for the host of a route.
func (n *node) describeCertificates(host string) []*pb.HostCertificate {
	if n.certificates == nil {
		return nil
	}
	return n.certificates.Describe(host)
}

// validateHTTPS checks the settings for certificates and redirects.
func (c Config) validateHTTPS() error {
	var errs []error
	check := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	acme := c.ACME
	check(c.RedirectPort == 0 || c.IngressPort != 0 && (acme.Email != "" || c.IngressTLS != ""),
		"--ingress-redirect-port redirects to HTTPS, so it needs an --ingress-port with --ingress-acme or --ingress-tls")
	check(c.FormerPort == 0 || c.IngressPort != 0 && (acme.Email != "" || c.IngressTLS != ""),
		"--ingress-former-port is for nodes with HTTPS, so it needs an --ingress-port with --ingress-acme or --ingress-tls")
	if acme.Email == "" {
		check(len(acme.Allow) == 0 && acme.Ask == "" && (acme.Authority == "" || acme.Authority == LetsEncrypt),
			"--ingress-acme-ca, --ingress-acme-allow and --ingress-acme-ask need --ingress-acme EMAIL")
		check(acme.External.String() == "", "--ingress-acme-eab needs --ingress-acme EMAIL")
		return errors.Join(errs...)
	}
	contact, err := mail.ParseAddress(acme.Email)
	check(err == nil && contact.Address == acme.Email,
		"--ingress-acme %q: want an e-mail address, such as me@example.com", acme.Email)
	at, err := url.Parse(acme.Authority)
	check(err == nil && at.Scheme == "https" && at.Host != "" && at.User == nil,
		"--ingress-acme-ca: want the URL of an ACME directory without a password, such as https://ca.example.com/acme/directory")
	for _, name := range acme.Allow {
		check(autotls.Certifiable(autotls.Normal(name)),
			"--ingress-acme-allow %q: want a whole host name, such as shop.example.com; use --ingress-acme-ask for patterns", name)
	}
	check(acme.Ask == "" || path.IsAbs(acme.Ask) && !strings.ContainsAny(acme.Ask, "?# "),
		"--ingress-acme-ask %q: want a path without a query, such as /allowed", acme.Ask)
	return errors.Join(errs...)
}
