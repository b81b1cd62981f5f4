package provider

import (
	"github.com/wasmatrix/wasmatrix/capability"
	httpclient "github.com/wasmatrix/wasmatrix/capability/http"
)

func (e Engines) requests(d Definition) (Engine, error) {
	client, err := httpclient.New(httpclient.Config{Timeout: d.Settings.Timeout, MaxBody: d.Settings.MaxBody, IsNode: e.IsNode})
	if err != nil {
		return Engine{}, err
	}
	return Engine{HTTP: client, Close: func() error { client.Close(); return nil }}, nil
}

// HTTP implements [capability.Directory].
func (h *Host) HTTP(c capability.Call) (capability.HTTP, error) {
	e, err := h.find(c, capability.TypeHTTP)
	if err != nil {
		return nil, err
	}
	if e.here != nil {
		engine, err := e.serving()
		return engine.HTTP, err
	}
	return h.remote(e, c), nil
}
