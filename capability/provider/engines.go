package provider

import (
	"context"
	"log/slog"
	"net"
	"net/netip"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/capability/tcp"
)

// Engines opens the engines of a node's providers.
type Engines struct {
	NodeName string
	// Messages connects to a messaging server of the cluster.
	Messages func() (net.Conn, error)
	// IsNode reports whether a connection to this address would reach another node.
	IsNode func(to netip.AddrPort) bool
	Log    *slog.Logger
}

// Open opens the engine of a provider.
func (e Engines) Open(ctx context.Context, d Definition) (Engine, error) {
	switch d.Type {
	case capability.TypeKV:
		return e.keys(ctx, d)
	case capability.TypeHTTP:
		return e.requests(d)
	case capability.TypeMessaging:
		return e.messaging(ctx, d)
	case capability.TypeSQL:
		return e.sqlServer(d)
	case capability.TypeTCP:
		dialer := tcp.New(tcp.Config{Timeout: d.Settings.Timeout, IsNode: e.IsNode})
		return Engine{TCP: dialer, Close: func() error { dialer.Close(); return nil }}, nil
	}
	return Engine{}, capability.Errorf(capability.Unavailable, "this version of wasmatrix has no providers of type %s", d.Type)
}
