package destination

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"sync/atomic"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/cli/tunnel"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Connect returns a connection to the cluster. note tells the user about hosts that SSH doesn't
// reach. If note is nil, the connection is for work in the background, and ssh asks no questions.
func (to *Destination) Connect(ctx context.Context, note func(format string, args ...any)) (*grpc.ClientConn, error) {
	if err := to.FindToken(ctx); err != nil {
		return nil, err
	}
	if len(to.SSH) == 0 {
		return rpc.Dial(to.Addr, to.Token, to.More...)
	}
	dialer := &tunnel.Dialer{Hosts: to.SSH, Authority: to.Token.Authority, Batch: note == nil}
	if note != nil {
		dialer.Wait = to.Wait
		dialer.Moved = func(host tunnel.Host, failures string) {
			note("%s; continuing through %s", failures, host.Target)
			if err := prefer(host); err != nil {
				note("%s", err)
			}
		}
	}
	// gRPC would repeat a refused login, and bury the message of ssh in its own.
	first, err := dialer.Dial(ctx)
	if err != nil {
		return nil, err
	}
	dialer.Moved = nil // by now, the command may own the screen
	dialer.Wait = 0    // gRPC repeats later attempts
	var used atomic.Bool
	conn, err := rpc.DialThrough(func(ctx context.Context) (*tls.Conn, error) {
		if !used.Swap(true) {
			return first, nil
		}
		return dialer.Dial(ctx)
	}, to.Token)
	if err != nil {
		return nil, errors.Join(err, first.Close())
	}
	conn.Connect()
	return conn, nil
}

// prefer makes later commands begin with a host of the last login, so that only one command waits
// for a dead host.
func prefer(host tunnel.Host) error {
	s, err := ReadSession()
	if s == nil {
		return err
	}
	i := slices.Index(s.SSH, host)
	if i <= 0 {
		return nil
	}
	s.SSH = slices.Concat(s.SSH[i:], s.SSH[:i])
	return s.Write()
}

// LoginHosts returns the SSH hosts of the last login, if the token belongs to the same cluster.
// Addresses don't tell that, because many clusters have the same private ones.
func (to Destination) LoginHosts() []tunnel.Host {
	if to.Login == nil || to.Token == nil {
		return nil
	}
	if stored, err := userToken(to.Login.Token); err != nil || stored.Authority != to.Token.Authority {
		return nil
	}
	return to.Login.SSH
}

// hostAt returns a list with only the host of the node at addr, or nil.
func hostAt(hosts []tunnel.Host, addr string) []tunnel.Host {
	if i := slices.IndexFunc(hosts, func(h tunnel.Host) bool { return h.Addr == addr }); i >= 0 {
		return hosts[i : i+1]
	}
	return nil
}
