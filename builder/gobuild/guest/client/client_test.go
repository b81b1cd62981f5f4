package client

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/network"
)

// The node sent a pool's request to the host in its URL, also if the program's dialer refused that
// host or went through a tunnel, and with any version of TLS.
func TestNodeSendsOnlyRequestsThatTheTransportWouldSendAlike(t *testing.T) {
	dialing := func(to string) *http.Transport {
		return &http.Transport{DialContext: func(ctx context.Context, kind, _ string) (net.Conn, error) {
			return network.Dial(ctx, new(net.Dialer), kind, to)
		}}
	}
	refuse := func(string, string) (net.Conn, error) { return nil, errors.New("forbidden") }
	for name, c := range map[string]struct {
		transport *http.Transport
		byNode    bool
	}{
		"plain":      {new(http.Transport), true},
		"TLS 1.2":    {&http.Transport{TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12}}, true},
		"TLS 1.3":    {&http.Transport{TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS13}}, false},
		"ciphers":    {&http.Transport{TLSClientConfig: &tls.Config{CipherSuites: []uint16{tls.TLS_AES_128_GCM_SHA256}}}, false},
		"direct":     {dialing("shop.test:443"), true},
		"tunnel":     {dialing("tunnel.test:1080"), false},
		"older Dial": {&http.Transport{Dial: refuse}, false}, //nolint:staticcheck // programs still set it
		"guard": {
			&http.Transport{DialContext: func(_ context.Context, kind, to string) (net.Conn, error) { return refuse(kind, to) }}, false,
		},
	} {
		// Outside of a guest, the node's client returns an error, and sends nothing.
		r := httptest.NewRequest(http.MethodGet, "https://shop.test/", http.NoBody)
		if resp, err := RoundTrip(c.transport, r); (resp != nil || err != nil) != c.byNode {
			t.Errorf("%s: got %v and %v; want it sent by the node: %t", name, resp, err, c.byNode)
		}
	}
}
