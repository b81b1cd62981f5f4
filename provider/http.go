package provider

import (
	"context"

	"github.com/wasmatrix/wasmatrix/capability"
	httpclient "github.com/wasmatrix/wasmatrix/provider/http"
)

var _ = register(capability.TypeHTTP, driver{
	open: Engines.requests, local: asItIs, remote: func(r remote) any { return &remoteHTTP{r} },
})

func (e Engines) requests(_ context.Context, d Definition) (Engine, error) {
	client, err := httpclient.New(httpclient.Config{Timeout: d.Settings.Timeout, MaxBody: d.Settings.MaxBody, IsNode: e.IsNode})
	if err != nil {
		return Engine{}, err
	}
	return Engine{Calls: client, Close: func() error { client.Close(); return nil }}, nil
}
