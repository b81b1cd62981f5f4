package zone

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/idna"

	"github.com/wasmatrix/wasmatrix/fact"
)

const (
	// TTL is how long resolvers may cache new records. Most plans of Cloudflare allow no less.
	TTL = time.Minute
	// callTimeout limits one request to a service.
	callTimeout = 10 * time.Second
	// The default and the maximum of [Access.Propagation].
	usualPropagation, longestPropagation = 10 * time.Second, time.Minute
)

// Record represents a DNS record. Only the types A, AAAA, CNAME, NS and TXT have a Value.
type Record struct {
	// Name is the whole name, in lower case and without the final dot.
	Name, Type, Value string
	// TTL is only read. New records get the constant [TTL].
	TTL time.Duration
	// Visitors reach the address through Cloudflare's proxy.
	Proxied bool
}

// Service holds zones. Adding an existing record and removing a missing one both succeed.
type Service interface {
	List(ctx context.Context, zone string) ([]Record, error)
	Add(ctx context.Context, zone string, r Record) error
	Remove(ctx context.Context, zone string, r Record) error
}

// Access describes a service, and what the cluster may do there.
type Access struct {
	Service

	Zones []string
	// Propagation is how long a change takes to reach all name servers of a zone.
	Propagation time.Duration
}

var errURL = errors.New("want a URL such as cloudflare://example.com or rfc2136://KEYNAME@SERVER/example.com, without the secret")

// Open checks a URL and its secret, but calls no service. Its errors quote neither: a user may have
// put the secret into the URL.
func Open(address, secret string) (*Access, error) {
	u, err := url.Parse(address)
	if err != nil {
		return nil, errURL
	}
	options, err := url.ParseQuery(u.RawQuery)
	a, zones := &Access{Propagation: usualPropagation}, strings.Trim(u.Path, "/")
	switch _, password := u.User.Password(); {
	case err != nil || password || u.Fragment != "":
		err = errURL
	case secret == "" || strings.ContainsFunc(secret, func(c rune) bool { return c <= ' ' || c > '~' }):
		err = errors.New("want the token or the key's secret as one word, without anything around it")
	case u.Scheme == "cloudflare" && u.User == nil && zones == "":
		a.Service, zones = newCloudflare(secret), u.Host
	case u.Scheme == "rfc2136" && u.User.Username() != "" && u.Hostname() != "":
		a.Service, err = newServer(u, options.Get("algorithm"), secret)
		options.Del("algorithm")
	default:
		err = errURL
	}
	if err != nil {
		return nil, err
	}
	for name := range options {
		a.Propagation, err = time.ParseDuration(options.Get(name))
		if name != "propagation" || err != nil || a.Propagation < 0 || a.Propagation > longestPropagation {
			return nil, errors.New("the URL's options are propagation, from 0s to 60s, and algorithm for rfc2136")
		}
	}
	for name := range strings.SplitSeq(zones, ",") {
		if name = Normal(name); !fact.ValidHost(name) || strings.HasPrefix(name, "*") || slices.Contains(a.Zones, name) {
			return nil, fmt.Errorf("a zone is missing, invalid or repeated: %w", errURL)
		}
		a.Zones = append(a.Zones, name)
	}
	return a, nil
}

// Of returns the innermost zone that contains a name, or "".
func Of(name string, zones []string) (zone string) {
	for _, z := range zones {
		if strings.HasSuffix("."+name, "."+z) && len(z) > len(zone) {
			zone = z
		}
	}
	return zone
}

// Normal returns a name as records have it: in lower case, in Punycode, and without the final dot.
func Normal(name string) string {
	name = strings.TrimSuffix(strings.ToLower(name), ".")
	if ascii, err := idna.ToASCII(name); err == nil {
		return ascii
	}
	return name
}
