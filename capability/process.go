package capability

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// VolumeOf returns the name of the database and of the bucket that hold the volume of a process.
// The database's user_version is the [Caller.Writer] of the copy that may write.
func VolumeOf(name string) string { return name + ".volume" }

// CatalogOf returns the name of the database that lists the SQLite files of an app's processes.
func CatalogOf(app string) string { return app + ".catalog" }

// FileEnding ends the names of the databases for such files. Processes need no further permission
// for those of their app.
const FileEnding = ".db"

// MemoryProvider is the id under which a process finds its databases in memory. No provider can
// have it.
const MemoryProvider = "(memory)"

// ErrReplaced is the error for the writes of a process after another copy has started.
var ErrReplaced = Errorf(PermissionDenied, "another copy of this process has taken over its data, so this one can't write")

func (c *Caller) hasFile(database string) bool {
	return c.Process && strings.HasSuffix(database, FileEnding) && strings.HasPrefix(database, c.Database()+".")
}

// DiskGrants returns the grants with which a node keeps the files of a process. The guest doesn't
// get them.
func (c *Caller) DiskGrants() []*Grant {
	if !c.Process {
		return nil
	}
	return []*Grant{
		{CapabilityId: TypeSQL, ProviderType: TypeSQL, Permissions: []string{
			SQLRead, SQLWrite, sqlDatabase + VolumeOf(c.Name), sqlDatabase + CatalogOf(c.Database()),
		}},
		{CapabilityId: TypeBlob, ProviderType: TypeBlob, Permissions: []string{
			BlobRead, BlobWrite, BlobDelete, blobBucket + VolumeOf(c.Name),
		}},
	}
}

// Resolve is like [Session.Lookup] with the provider tcp, but also allows localhost and the hosts
// of HTTP requests. Programs look those up to refuse private addresses.
func (s *Session) Resolve(ctx context.Context, host string) (addrs []netip.Addr, err error) {
	rights := s.rights.Load()
	if right, err := rights.Of(TypeTCP, TypeTCP); err == nil && right.Lookup(host) == nil {
		return s.Lookup(ctx, TypeTCP, host)
	}
	if canonical(host) == "localhost" {
		return []netip.Addr{netip.MustParseAddr("127.0.0.1")}, nil
	}
	if err := checkHost(host); err != nil {
		return nil, err
	}
	ctx, began := s.begin(ctx, TypeTCP, "lookup")
	if right, denied := rights.Of(TypeHTTP, TypeHTTP); denied == nil && right.mayAsk(canonical(host)) {
		addrs, err = lookUp(ctx, host)
	} else {
		err = Errorf(PermissionDenied, "no grant allows %s; it needs %s%[1]s:PORT, or %[3]s with %s%[1]s",
			host, tcpConnect, HTTPAsk, httpHost)
	}
	return addrs, s.observed(ctx, TypeTCP, "lookup", TypeTCP, began, err)
}

// mayAsk reports whether HTTP requests may go to some port of a host.
func (r *Right) mayAsk(host string) bool {
	return r.has(HTTPAsk) && (!r.has(httpHost) || slices.ContainsFunc(r.arguments(httpHost), func(a any) bool {
		p, _ := a.(hostPattern)
		return p.matches(host, p.port)
	}))
}

func lookUp(ctx context.Context, host string) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	addrs, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if failed, ok := errors.AsType[*net.DNSError](err); ok && failed.IsNotFound {
		return nil, Errorf(NotFound, "%w", err)
	} else if err != nil {
		return nil, Errorf(Unavailable, "%w", err)
	}
	return addrs[:min(len(addrs), maxAddresses)], nil
}
