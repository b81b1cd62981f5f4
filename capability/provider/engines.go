package provider

import (
	"context"
	"log/slog"
	"net"
	"net/netip"

	"github.com/wasmatrix/wasmatrix/capability"
	httpclient "github.com/wasmatrix/wasmatrix/capability/http"
	"github.com/wasmatrix/wasmatrix/capability/kv"
	"github.com/wasmatrix/wasmatrix/capability/messaging"
	"github.com/wasmatrix/wasmatrix/capability/sql/external"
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

func (e Engines) keys(ctx context.Context, d Definition) (Engine, error) {
	store, err := kv.Open(ctx, kv.Config{
		Backend: d.Settings.Backend, ProviderID: d.ID, Quota: d.Settings.Quota, Log: e.Log.With("provider", d.ID),
	})
	if err != nil {
		return Engine{}, err
	}
	return Engine{
		KV: store, Check: store.Check, Close: store.Close,
		Prompt: d.Settings.Backend.String() == capability.BackendMemory,
	}, nil
}

func (e Engines) sqlServer(d Definition) (Engine, error) {
	server, err := external.New(d.Settings)
	if err != nil {
		return Engine{}, err
	}
	return Engine{SQL: server, Check: server.Check, Close: func() error { server.Close(); return nil }}, nil
}

func (e Engines) requests(d Definition) (Engine, error) {
	client, err := httpclient.New(httpclient.Config{Timeout: d.Settings.Timeout, MaxBody: d.Settings.MaxBody, IsNode: e.IsNode})
	if err != nil {
		return Engine{}, err
	}
	return Engine{HTTP: client, Close: func() error { client.Close(); return nil }}, nil
}

func (e Engines) messaging(ctx context.Context, d Definition) (Engine, error) {
	cfg := messaging.ConnConfig{
		Name: "wasmatrix " + e.NodeName + " " + d.ID, Log: e.Log.With("provider", d.ID), Timeout: d.Settings.Timeout,
	}
	embedded := d.Settings.Backend.String() == capability.BackendEmbedded
	if embedded {
		cfg.Dial = e.Messages
	} else {
		cfg.Backend = d.Settings.Backend
	}
	conn, err := messaging.Open(ctx, cfg)
	if err != nil {
		return Engine{}, err
	}
	check := func(ctx context.Context) error {
		if embedded && !conn.Used() { // a check would connect this node, perhaps for nothing
			return nil
		}
		return conn.Check(ctx)
	}
	return Engine{Messaging: conn, Check: check, Close: func() error { conn.Close(); return nil }}, nil
}
