package client

import (
	"net/http"

	"github.com/wasmatrix/wasmatrix/cli/gobuild/guest/network"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmhttp"
)

var provider = wasmhttp.Transport{Capability: "http"}

// RoundTrip is called first by [http.Transport.RoundTrip]. If it returns nil twice, that method
// continues, and opens a TCP connection.
func RoundTrip(t *http.Transport, r *http.Request) (*http.Response, error) {
	if r.URL == nil || r.URL.Scheme != "http" && r.URL.Scheme != "https" || needsConnection(t, r) {
		return nil, nil
	}
	if own := network.DialOwn(r.Context(), r.URL.Host); own != nil {
		return nil, own.Close()
	}
	return provider.RoundTrip(r)
}

// needsConnection reports whether a request asks for something that the node's client would ignore.
func needsConnection(t *http.Transport, r *http.Request) bool {
	if t.Proxy != nil {
		if proxy, err := t.Proxy(r); proxy != nil || err != nil {
			return true
		}
	}
	if r.Header.Get("Upgrade") != "" {
		return true
	}
	if r.URL.Scheme != "https" {
		return false
	}
	if t.DialTLSContext != nil || t.DialTLS != nil { //nolint:staticcheck // programs still set DialTLS
		return true
	}
	c := t.TLSClientConfig
	return c != nil && (c.RootCAs != nil || c.InsecureSkipVerify || c.ServerName != "" || len(c.Certificates) > 0 ||
		c.GetClientCertificate != nil || c.VerifyPeerCertificate != nil || c.VerifyConnection != nil)
}
