package provider

import (
	"context"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/provider/tcp"
)

// Connections always begin on the guest's node.
var _ = register(capability.TypeTCP, driver{open: Engines.dialer, local: localTCP})

func (e Engines) dialer(_ context.Context, d Definition) (Engine, error) {
	dialer := tcp.New(tcp.Config{Timeout: d.Settings.Timeout, IsNode: e.IsNode})
	return Engine{Calls: dialer, Close: func() error { dialer.Close(); return nil }}, nil
}

func localTCP(h *Host, e *entry, c capability.Call) (any, error) {
	<-e.here.tried // it has no backend to wait for
	return asItIs(h, e, c)
}
