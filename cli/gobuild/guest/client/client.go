package client

import (
	"cmp"
	"errors"
	"net"
	"net/http"
	"slices"
	"strconv"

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
	direct, err := askDialer(t, r)
	if direct {
		return provider.RoundTrip(forNode(r))
	}
	if err != nil && r.Body != nil {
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
// returns an error if the dialer refuses that.
func askDialer(t *http.Transport, r *http.Request) (direct bool, _ error) {
	if t.DialContext == nil {
		return t.Dial == nil || !network.InProcess, nil //nolint:staticcheck // it has no context for a trial
	}
	var trial network.Trial
	host, port := r.URL.Hostname(), cmp.Or(r.URL.Port(), map[string]string{"http": "80", "https": "443"}[r.URL.Scheme])
	conn, err := t.DialContext(network.WithTrial(r.Context(), &trial), "tcp", net.JoinHostPort(host, port))
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	switch to := trial.To(); {
	case !network.InProcess: // its other errors come from what a pool lacks
		return trial.Refusal == nil, trial.Refusal
	case err != nil && !errors.Is(err, network.ErrTrial):
		return false, err
	case to == nil || strconv.Itoa(to.Port) != port:
		return false, nil
	default:
		addrs, _ := net.DefaultResolver.LookupIP(r.Context(), "ip", host) // a dialer may know hosts of its own
		return slices.ContainsFunc(addrs, to.IP.Equal), nil
	}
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
