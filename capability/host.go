package capability

import (
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
)

// hostPattern is one http:domain or tcp:connect permission.
type hostPattern struct {
	host     string // in lower case, without the wildcard's "*."
	wildcard bool   // matches the subdomains of host, not host itself; without a host, all hosts
	port     string // empty for any
}

var labelPattern = regexp.MustCompile(`^[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?$`)

func parseHost(s string) (hostPattern, error) {
	var p hostPattern
	p.host = strings.ToLower(s)
	switch {
	case strings.HasPrefix(p.host, "["): // IPv6
		end := strings.IndexByte(p.host, ']')
		if end < 0 || net.ParseIP(p.host[1:end]) == nil {
			return p, fmt.Errorf("%q is not an IPv6 address in brackets", s)
		}
		rest := p.host[end+1:]
		p.host = net.ParseIP(p.host[1:end]).String()
		if rest != "" {
			port, ok := strings.CutPrefix(rest, ":")
			if !ok || !validPort(port) {
				return p, fmt.Errorf("%q has no valid port after the address", s)
			}
			p.port = port
		}
		return p, nil
	case strings.Count(p.host, ":") == 1:
		p.host, p.port, _ = strings.Cut(p.host, ":")
		if !validPort(p.port) {
			return p, fmt.Errorf("invalid port %q; want 1 to 65535", p.port)
		}
	}
	if p.host == "*" && p.port != "" {
		return hostPattern{wildcard: true, port: p.port}, nil
	}
	if rest, ok := strings.CutPrefix(p.host, "*."); ok {
		p.host, p.wildcard = rest, true
	}
	if ip := net.ParseIP(p.host); ip != nil {
		if p.wildcard {
			return p, fmt.Errorf("%q: an IP address has no subdomains", s)
		}
		p.host = ip.String()
		return p, nil
	}
	for _, label := range strings.Split(p.host, ".") {
		if !labelPattern.MatchString(label) {
			return p, fmt.Errorf(
				"invalid host %q; want example.com, *.example.com or example.com:8443, with international names in punycode",
				s,
			)
		}
	}
	return p, nil
}

// parseServer parses HOST:PORT, where PORT may be *.
func parseServer(s string) (hostPattern, error) {
	if s == "*:*" {
		return hostPattern{wildcard: true}, nil
	}
	host, anyPort := strings.CutSuffix(s, ":*")
	p, err := parseHost(host)
	if err == nil && anyPort != (p.port == "") {
		err = fmt.Errorf("%q needs one port; want HOST:5432, or HOST:* for all ports, with an IPv6 address in brackets", s)
	}
	return p, err
}

func validPort(s string) bool {
	n, err := strconv.ParseUint(s, 10, 16)
	return err == nil && n > 0 && s[0] != '0'
}

// matches reports whether the pattern matches a host, given in lower case and without brackets, and
// a port.
func (p hostPattern) matches(host, port string) bool {
	if p.port != "" && p.port != port {
		return false
	}
	if p.wildcard {
		return p.host == "" || strings.HasSuffix(host, "."+p.host)
	}
	return host == p.host
}

// reach returns which addresses the pattern allows for the hosts that it matches.
func (p hostPattern) reach() Reach {
	switch {
	case p.wildcard:
		return ReachPublic
	case p.port == "":
		return ReachPrivate
	}
	return ReachNodes
}

// Reach describes which addresses a host may have.
type Reach uint8

// Each value includes the previous ones.
const (
	ReachPublic  Reach = iota // public addresses, but none of a node
	ReachPrivate              // private addresses, because a permission names exactly this host
	ReachNodes                // addresses of nodes, because a permission names this host and port
)

// reach returns the widest reach of a permission's hosts that match a host and port, if any does.
func (r *Right) reach(permission, host, port string) (reach Reach, named bool) {
	for _, a := range r.arguments(permission) {
		if p := a.(hostPattern); p.matches(host, port) {
			named, reach = true, max(reach, p.reach())
		}
	}
	return reach, named
}

// canonical returns a host as permissions spell it.
func canonical(host string) string {
	host = strings.TrimSuffix(strings.ToLower(host), ".")
	if ip := net.ParseIP(host); ip != nil {
		return ip.String()
	}
	return host
}
