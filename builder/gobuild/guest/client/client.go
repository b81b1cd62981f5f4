package client

import (
	"cmp"
	"crypto/tls"
	"net"
	"net/http"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/network"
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
	direct, err := askDialer(t, r)
	if err == nil && !direct {
		return nil, nil
	} else if err == nil {
		return provider.RoundTrip(forNode(r))
	}
	if r.Body != nil {
		_ = r.Body.Close() // required by RoundTripper
	}
	return nil, err
}

// forNode removes the headers for the connection, which the node would refuse.
func forNode(r *http.Request) *http.Request {
	for _, name := range []string{"Connection", "Keep-Alive", "Proxy-Connection", "Transfer-Encoding"} {
		if r.Header[name] != nil {
			r = r.WithContext(r.Context())
			r.Header = r.Header.Clone()
			delete(r.Header, name)
		}
	}
	return r
}

// askDialer reports whether the transport's own dialer would connect to the host of a request. It
// returns an error if a Control function refuses that.
func askDialer(t *http.Transport, r *http.Request) (direct bool, _ error) {
	if t.DialContext == nil {
		return t.Dial == nil, nil //nolint:staticcheck // programs still set it
	}
	var trial network.Trial
	port := cmp.Or(r.URL.Port(), map[string]string{"http": "80", "https": "443"}[r.URL.Scheme])
	address := net.JoinHostPort(r.URL.Hostname(), port)
	conn, err := t.DialContext(network.WithTrial(r.Context(), &trial), "tcp", address)
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	return trial.Address == address, trial.Refusal // the transport's own attempt reports other errors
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
		c.GetClientCertificate != nil || c.VerifyPeerCertificate != nil || c.VerifyConnection != nil ||
		c.MinVersion > tls.VersionTLS12 || len(c.CipherSuites) > 0 || c.EncryptedClientHelloConfigList != nil)
}
