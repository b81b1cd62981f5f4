package capability

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// The permissions. Those that end in a colon are followed by a name.
const (
	KVRead      = "kv:read"
	KVWrite     = "kv:write"
	KVDelete    = "kv:delete"
	kvBucket    = "kv:bucket:" // a bucket other than the instance's own; * for all
	HTTPAsk     = "http:request"
	httpHost    = "http:domain:" // restricts http:request to this host
	Publish     = "msg:publish"
	Subscribe   = "msg:subscribe"
	publishTo   = Publish + ":"
	subscribeTo = Subscribe + ":"
	SQLRead     = "sql:read"
	SQLWrite    = "sql:write"
	sqlDatabase = "sql:database:" // a database other than the instance's own; * for all
	tcpConnect  = "tcp:connect:"
)

const maxPermission = 256 // bytes

var (
	bucketPattern = regexp.MustCompile(`^[a-zA-Z0-9]([a-zA-Z0-9._-]{0,62}[a-zA-Z0-9])?$`)
	labelPattern  = regexp.MustCompile(`^[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?$`)
)

// ValidatePermission returns an error if providers of this type don't have the permission.
func ValidatePermission(providerType, permission string) error {
	if len(permission) > maxPermission {
		return fmt.Errorf("permission %.40q… has %d bytes; the limit is %d", permission, len(permission), maxPermission)
	}
	t, err := findType(providerType)
	if err != nil {
		return err
	}
	switch providerType {
	case TypeKV, TypeSQL:
		prefix := namePrefix(providerType)
		if name, ok := strings.CutPrefix(permission, prefix); ok {
			if name != "*" && !bucketPattern.MatchString(name) {
				return fmt.Errorf("invalid permission %q; want %sNAME or %s*", permission, prefix, prefix)
			}
			return nil
		}
	case TypeHTTP:
		if host, ok := strings.CutPrefix(permission, httpHost); ok {
			if _, err := parseHost(host); err != nil {
				return fmt.Errorf("permission %q: %w", permission, err)
			}
			return nil
		}
	case TypeTCP:
		if server, ok := strings.CutPrefix(permission, tcpConnect); ok {
			if _, err := parseServer(server); err != nil {
				return fmt.Errorf("permission %q: %w", permission, err)
			}
			return nil
		}
	case TypeMessaging:
		for _, prefix := range []string{publishTo, subscribeTo} {
			if subject, ok := strings.CutPrefix(permission, prefix); ok {
				if err := ValidatePattern(subject); err != nil {
					return fmt.Errorf("permission %q: %w", permission, err)
				}
				if prefix == publishTo && ofCluster(subject) {
					return fmt.Errorf("permission %q: only nodes can publish to %s subjects; use msg:subscribe:%s to subscribe",
						permission, ClusterSubject, subject)
				}
				return nil
			}
		}
	}
	if !slices.Contains(t.permissions, permission) {
		return fmt.Errorf("unknown permission %q for a provider of type %s; use one of %s",
			permission, providerType, strings.Join(t.permissions, ", "))
	}
	return nil
}

// namePrefix returns the beginning of the permissions that name a bucket or a database.
func namePrefix(providerType string) string {
	if providerType == TypeSQL {
		return sqlDatabase
	}
	return kvBucket
}

// hostPattern is one http:domain or tcp:connect permission.
type hostPattern struct {
	host     string // in lower case, without the wildcard's "*."
	wildcard bool   // matches the subdomains of host, not host itself
	port     string // empty for any
}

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
		return strings.HasSuffix(host, "."+p.host)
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

const maxSubject = 255 // bytes

// ValidateSubject checks a subject to publish to: tokens separated by dots, without wildcards.
func ValidateSubject(subject string) error {
	if strings.ContainsAny(subject, "*>") {
		for token := range strings.SplitSeq(subject, ".") {
			if token == "*" || token == ">" {
				return fmt.Errorf("subject %q has a wildcard; only subscriptions may have one", clip(subject))
			}
		}
	}
	return ValidatePattern(subject)
}

// ValidatePattern checks a subject to subscribe to. Its tokens may be *, which matches any one
// token. The last may be >, which matches one or more.
func ValidatePattern(subject string) error {
	if subject == "" || len(subject) > maxSubject {
		return fmt.Errorf("the subject has %d bytes; want 1 to %d", len(subject), maxSubject)
	}
	tokens := strings.Split(subject, ".")
	for n, token := range tokens {
		if token == "" {
			return fmt.Errorf("subject %q has an empty token", clip(subject))
		}
		if token == ">" && n != len(tokens)-1 {
			return fmt.Errorf("subject %q: > must be the last token", clip(subject))
		}
		for _, r := range token {
			if r <= ' ' || r == 0x7f || r == '\uFFFD' {
				return fmt.Errorf("subject %q contains a space, a control character or invalid UTF-8", clip(subject))
			}
		}
	}
	return nil
}

// ClusterSubject is the first token of the subjects that only nodes publish to, such as those of
// events.
const ClusterSubject = "wasmatrix"

// ofCluster reports whether only nodes may publish to a subject.
func ofCluster(subject string) bool {
	first, _, _ := strings.Cut(subject, ".")
	return first == ClusterSubject
}

// Reserved reports whether a subject is reserved by NATS (its system subjects, streams, buckets and
// reply inboxes) or by the cluster. Patterns that begin with a wildcard don't match reserved
// subjects. Otherwise a guest that may publish everywhere could change the streams of an existing
// NATS cluster, and one that may subscribe everywhere could read replies to others.
func Reserved(subject string) bool {
	first, _, _ := strings.Cut(subject, ".")
	return strings.HasPrefix(first, "$") || first == "_INBOX" || ofCluster(subject)
}

// BeginsWild reports whether a pattern begins with a wildcard.
func BeginsWild(pattern string) bool {
	first, _, _ := strings.Cut(pattern, ".")
	return first == "*" || first == ">"
}

// covers reports whether the outer pattern matches every subject that the inner pattern matches.
func covers(outer, inner string) bool {
	for {
		o, oRest, oMore := strings.Cut(outer, ".")
		i, iRest, iMore := strings.Cut(inner, ".")
		switch {
		case o == ">":
			return true
		case i == ">":
			return false
		case o != "*" && o != i:
			return false
		case !oMore || !iMore:
			return oMore == iMore
		}
		outer, inner = oRest, iRest
	}
}

// clip shortens text of a guest for use in an error message.
func clip(s string) string { return clipTo(s, 64) }

func clipTo(s string, most int) string {
	if len(s) > most {
		return strings.ToValidUTF8(s[:most], "") + "…"
	}
	return s
}
