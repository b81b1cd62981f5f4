package provider

import (
	"context"
	"log/slog"
	"net"
	"net/netip"

	"github.com/wasmatrix/wasmatrix/capability"
)

// driver runs and reaches the providers of one type. Each type registers one in its file NAME.go.
// Both local and remote return the interface of the type, such as [capability.KV].
type driver struct {
	// open opens the engine of a provider on this node.
	open func(e Engines, ctx context.Context, d Definition) (Engine, error)
	// local returns a provider that this node runs, for one instance.
	local func(h *Host, e *entry, c capability.Call) (any, error)
	// remote returns a provider that other nodes run. It is nil if the type's providers are placed
	// [capability.WithGuest].
	remote func(r remote) any
	// serve carries out an operation that another node has sent with [remote.invoke]. known is false
	// for the operations of other types. It is nil if the type sends none.
	serve func(ctx context.Context, in *invocation) (known bool, err error)
}

// drivers has the driver of each type. It doesn't change after the package's start.
var drivers = map[string]driver{}

// register adds a driver. It has a result so that the declaration of a variable can call it.
func register(providerType string, d driver) struct{} { //nolint:unparam // see above
	drivers[providerType] = d
	return struct{}{}
}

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
	driver, ok := drivers[d.Type]
	if !ok {
		return Engine{}, capability.Errorf(capability.Unavailable, "this version of wasmatrix has no providers of type %s", d.Type)
	}
	return driver.open(e, ctx, d)
}
