package process

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/network"
	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/remark"
	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmnet"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmprocess"
)

// Each connection begins with a lookup, so results are kept. The node remembers the addresses of
// that many hosts.
const keptFor, keptHosts = 10 * time.Second, 32

var (
	lookups sync.Mutex
	found   []lookup // the newest last
)

type lookup struct {
	host  string
	addrs []net.IPAddr
	at    time.Time
}

// find returns the newest lookup that fits.
func find(fits func(lookup) bool) lookup {
	lookups.Lock()
	defer lookups.Unlock()
	for _, l := range slices.Backward(found) {
		if fits(l) {
			return l
		}
	}
	return lookup{}
}

// Lookup returns the addresses of a host, for a network such as tcp or ip4.
func Lookup(ctx context.Context, family, host string) ([]net.IPAddr, error) {
	l := find(func(l lookup) bool { return l.host == host })
	if host == network.HostName {
		l.addrs = []net.IPAddr{{IP: network.OwnIP()}}
	} else if time.Since(l.at) > keptFor {
		addrs, err := wasmprocess.LookupIP(ctx, host)
		if err != nil {
			return nil, lookupError(ctx, host, err)
		}
		l = lookup{host, addrs, time.Now()}
		lookups.Lock()
		found = append(found[max(0, len(found)+1-keptHosts):], l)
		lookups.Unlock()
	}
	return slices.DeleteFunc(slices.Clone(l.addrs), func(a net.IPAddr) bool {
		return family == "ip4" && a.IP.To4() == nil || family == "ip6" && a.IP.To4() != nil
	}), nil
}

// Records returns the DNS records of another type than addresses.
func Records(ctx context.Context, kind, name string) ([]string, error) {
	records, err := wasmprocess.LookupRecords(ctx, kind, name)
	if err != nil {
		return nil, lookupError(ctx, name, err)
	}
	return records, nil
}

func lookupError(ctx context.Context, name string, err error) error {
	if network.IsRefusal(err) {
		remark.Once("%s", err)
	}
	failed := &net.DNSError{UnwrapErr: cmp.Or(ctx.Err(), err), Err: err.Error(), Name: name}
	if failed.IsTimeout = strings.HasSuffix(failed.Err, "i/o timeout"); errors.Is(err, wasmatrix.ErrNotFound) {
		failed.IsNotFound, failed.Err = true, "no such host"
	}
	return failed
}

// Connect opens a connection that the program's dialer has allowed.
func Connect(ctx context.Context, to *net.TCPAddr) (net.Conn, error) {
	if network.OnlyOwn(ctx) {
		return nil, syscall.ECONNREFUSED
	}
	if connect := network.ConnectorOf(ctx); connect != nil {
		if c, err := connect(ctx, to); c != nil || err != nil {
			return c, network.Cause("connect", err)
		}
	}
	c, err := wasmnet.Dialer("tcp").DialContext(ctx, "tcp", to.String())
	if network.IsRefusal(err) {
		host := find(func(l lookup) bool {
			return slices.ContainsFunc(l.addrs, func(a net.IPAddr) bool { return a.IP.Equal(to.IP) })
		}).host
		remark.Once(`a connection was refused; it needs the capability tcp: ["tcp:connect:%s"]`,
			net.JoinHostPort(cmp.Or(host, to.IP.String()), strconv.Itoa(to.Port)))
	}
	return c, network.Cause("connect", err)
}
