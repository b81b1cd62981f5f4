package api

import (
	"cmp"
	"net"
	"net/url"
	"strings"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Ingress says where a node receives the requests of visitors.
type Ingress struct {
	URL   string `json:"url"`       // empty if it receives none
	Plain string `json:"plain_url"` // if it also receives them without TLS
	IP    string `json:"public_ip"` // the address that a label names, or empty
}

// IngressOf returns the ingress of a node.
func IngressOf(m *pb.Member) Ingress {
	in := Ingress{URL: m.GetIngressUrl(), Plain: m.GetPlainUrl()}
	for _, label := range []string{"public-ipv6", "public-ipv4"} {
		if ip := m.GetLabels()[label]; net.ParseIP(ip) != nil {
			in.IP = ip
		}
	}
	return in
}

// URLOf returns the URL of a route, or "" if the node's own URL is invalid.
func (in Ingress) URLOf(r *pb.HTTPRoute) string {
	if fact.IsInternal(r) {
		return "http://" + fact.URLHost(r) + fact.RoutePath(r)
	}
	own := in.URL
	if !fact.GetsCertificate(r.GetHost()) {
		own = cmp.Or(in.Plain, own)
	}
	at, err := url.Parse(own)
	if err != nil {
		return ""
	}
	host := net.JoinHostPort(cmp.Or(r.GetHost(), in.IP, at.Hostname()), at.Port())
	if at.Scheme == "http" && at.Port() == "80" || at.Scheme == "https" && at.Port() == "443" {
		host = strings.TrimSuffix(host, ":"+at.Port())
	}
	return at.Scheme + "://" + host + fact.RoutePath(r)
}
