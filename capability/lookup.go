package capability

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// Resolve is like [Session.Lookup] with the provider tcp, but also allows localhost and the hosts
// of HTTP requests. A process looks those up before it connects.
func (s *Session) Resolve(ctx context.Context, host string) (addrs []netip.Addr, err error) {
	rights := s.rights.Load()
	if rights.mayDial(host) {
		return s.Lookup(ctx, TypeTCP, host)
	}
	if canonical(host) == "localhost" {
		return []netip.Addr{netip.MustParseAddr("127.0.0.1")}, nil
	}
	if err := checkHost(host); err != nil {
		return nil, err
	}
	ctx, began, err := s.begin(ctx, TypeTCP, "lookup")
	if err != nil {
		return nil, err
	}
	if err = s.mayLookUp(rights.mayAsk(host), host); err == nil {
		addrs, err = lookUp(ctx, host)
		s.allLinks().remember(host, addrs)
	}
	return addrs, s.observed(ctx, TypeTCP, "lookup", TypeTCP, began, err)
}

// Records returns the DNS records of a type, each with the fields that it has in a zone file. The
// grants must allow the host, which is the name without leading labels such as _dmarc or _tcp.
func (s *Session) Records(ctx context.Context, resolver *net.Resolver, kind, name string) (records []string, err error) {
	host, rights := name, s.rights.Load()
	for strings.HasPrefix(host, "_") {
		_, host, _ = strings.Cut(host, ".")
	}
	if err := checkHost(host); err != nil {
		return nil, err
	}
	ctx, began, err := s.begin(ctx, TypeTCP, "lookup")
	if err != nil {
		return nil, err
	}
	if err = s.mayLookUp(rights.mayDial(host) || rights.mayAsk(host), host); err == nil {
		records, err = lookUpRecords(ctx, resolver, kind, name)
	}
	return records, s.observed(ctx, TypeTCP, "lookup", TypeTCP, began, err)
}

// mayLookUp returns an error unless the node's own resolver may be asked about a host.
func (s *Session) mayLookUp(granted bool, host string) error {
	if !granted {
		return noGrantFor(host)
	}
	if enclosure, ok := s.directory.(Enclosure); ok {
		return enclosure.Refuse("a lookup of " + host)
	}
	return nil
}

// ReachOf returns how far the grant tcp or http reaches for a server, and whether it allows the
// server at all. It uses no provider, and records no refusal.
func (s *Session) ReachOf(providerType, host, port string) (Reach, bool) {
	right, err := s.rights.Load().Of(providerType, providerType)
	if err != nil {
		return 0, false
	}
	if providerType == TypeHTTP {
		reach, err := right.Host(host, port)
		return reach, err == nil
	}
	all := s.allLinks()
	all.mu.Lock()
	defer all.mu.Unlock()
	to, err := all.serverLocked(right, host, port)
	return to.Reach, err == nil
}

// mayDial reports whether TCP connections may go to some port of a host.
func (r *Rights) mayDial(host string) bool {
	right, err := r.Of(TypeTCP, TypeTCP)
	return err == nil && right.Lookup(host) == nil
}

// mayAsk reports whether HTTP requests may go to some port of a host.
func (r *Rights) mayAsk(host string) bool {
	right, err := r.Of(TypeHTTP, TypeHTTP)
	return err == nil && right.has(HTTPAsk) &&
		(!right.has(httpHost) || slices.ContainsFunc(right.arguments(httpHost), func(a any) bool {
			p, _ := a.(hostPattern)
			return p.matches(canonical(host), p.port)
		}))
}

func noGrantFor(host string) error {
	return Errorf(PermissionDenied, "no grant allows %s; it needs %s%[1]s:PORT, or %[3]s with %s%[1]s",
		host, tcpConnect, HTTPAsk, httpHost)
}

func lookUp(ctx context.Context, host string) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	addrs, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	for n, a := range addrs {
		addrs[n] = a.Unmap().WithZone("")
	}
	return addrs[:min(len(addrs), maxAddresses)], lookupError(err)
}

func lookUpRecords(ctx context.Context, resolver *net.Resolver, kind, name string) (records []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	switch kind {
	case "TXT":
		records, err = resolver.LookupTXT(ctx, name)
	case "PTR":
		records, err = resolver.LookupAddr(ctx, name)
	case "CNAME":
		records = make([]string, 1)
		records[0], err = resolver.LookupCNAME(ctx, name)
	case "NS":
		found, err := resolver.LookupNS(ctx, name)
		return asText(found, func(r *net.NS) string { return r.Host }), lookupError(err)
	case "MX":
		found, err := resolver.LookupMX(ctx, name)
		return asText(found, func(r *net.MX) string { return fmt.Sprintf("%d %s", r.Pref, r.Host) }), lookupError(err)
	case "SRV":
		_, found, err := resolver.LookupSRV(ctx, "", "", name)
		return asText(found, func(r *net.SRV) string {
			return fmt.Sprintf("%d %d %d %s", r.Priority, r.Weight, r.Port, r.Target)
		}), lookupError(err)
	default:
		return nil, Errorf(InvalidRequest, "unknown type of record %q; want CNAME, MX, NS, PTR, SRV or TXT", clip(kind))
	}
	return records, lookupError(err)
}

func asText[T any](records []T, format func(T) string) (all []string) {
	for _, r := range records {
		all = append(all, format(r))
	}
	return all
}

func lookupError(err error) error {
	if failed, ok := errors.AsType[*net.DNSError](err); ok && failed.IsNotFound {
		return Errorf(NotFound, "%w", err)
	} else if err != nil {
		return Errorf(Unavailable, "%w", err)
	}
	return nil
}
