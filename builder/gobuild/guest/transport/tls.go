package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strconv"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/network"
	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/remark"
)

// unsupported returns the first setting that needs a TCP connection, or "". It knows the fields by
// their names, so those of a newer Go aren't ignored.
func unsupported(cfg *tls.Config, shared, mayDial bool) string {
	if cfg == nil {
		return ""
	}
	fields := reflect.ValueOf(cfg).Elem()
	for n := range fields.NumField() {
		field, value, supported := fields.Type().Field(n), fields.Field(n), false
		if !field.IsExported() || value.IsZero() || value.Kind() == reflect.Slice && value.Len() == 0 {
			continue
		}
		switch field.Name {
		case "ClientAuth", "ClientCAs", "GetCertificate", "GetConfigForClient", "PreferServerCipherSuites", // for servers
			"ClientSessionCache", "SessionTicketsDisabled", "DynamicRecordSizingDisabled": // for speed
			supported = true
		case "NextProtos":
			supported = !slices.ContainsFunc(cfg.NextProtos, func(p string) bool { return p != "h2" && p != "http/1.1" })
		case "MinVersion":
			supported = !shared || cfg.MinVersion <= tls.VersionTLS12
		case "MaxVersion", "CipherSuites", "CurvePreferences", "Renegotiation", "Time":
			supported = !shared
		case "RootCAs", "InsecureSkipVerify", "ServerName", "VerifyPeerCertificate", "VerifyConnection":
			supported = !shared && !mayDial // app files for version 0.4 grant only tcp for these
		}
		if !supported {
			return "TLSClientConfig." + field.Name
		}
	}
	return ""
}

// Handshake lets the node begin TLS, and makes the program's own checks. A shared connection has no
// state.
func (d *Dial) Handshake(ctx context.Context) (*tls.ConnectionState, error) {
	if d.shared != "" {
		remark.Once("%s, so Response.TLS is nil, and the provider's time limit for connecting applies", d.shared)
		return nil, nil
	}
	cfg := cmp.Or(d.transport.TLSClientConfig, new(tls.Config))
	name, fields := cmp.Or(cfg.ServerName, d.server.Hostname()), settings(cfg)
	fields[connField] = d.conn.number
	ownRoots := cfg.RootCAs != nil || cfg.Time != nil || os.Getenv("SSL_CERT_FILE")+os.Getenv("SSL_CERT_DIR") != ""
	if ownRoots || cfg.InsecureSkipVerify {
		fields.Set("Verifier", "guest")
	}
	result, err := d.ask(ctx, "(handshake)", fields)
	if err != nil {
		return nil, network.Cause("read", err)
	}
	state := &tls.ConnectionState{ServerName: result.Get("Server-Name")}
	if state.PeerCertificates, err = x509.ParseCertificates([]byte(result.Get("Certificate"))); err != nil {
		return nil, err
	}
	// The node's reason is a text. Verifying again gives it the type that programs look for.
	if untrusted := result.Get("Untrusted"); untrusted != "" || ownRoots && !cfg.InsecureSkipVerify {
		if state.VerifiedChains, err = verify(cfg, name, state.PeerCertificates); err != nil || untrusted != "" {
			err = cmp.Or(err, errors.New(untrusted))
			return nil, &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
		}
	}
	if err := readState(state, result); err != nil {
		return nil, err
	}
	if err := askProgram(cfg, state); err != nil {
		return nil, err
	}
	if state.HandshakeComplete = true; state.NegotiatedProtocol == "h2" { // only between the node and the server
		state.NegotiatedProtocol, d.conn.http2 = "http/1.1", true
	}
	return state, nil
}

func settings(cfg *tls.Config) http.Header {
	return http.Header{
		"Server-Name": {cfg.ServerName}, "Protocol": cfg.NextProtos, "Renegotiation": numbers(cfg.Renegotiation),
		"Min-Version": numbers(cfg.MinVersion), "Max-Version": numbers(cfg.MaxVersion),
		"Cipher": numbers(cfg.CipherSuites...), "Curve": numbers(cfg.CurvePreferences...),
	}
}

func numbers[T ~uint16 | ~int](all ...T) (texts []string) {
	for _, n := range all {
		texts = append(texts, strconv.Itoa(int(n)))
	}
	return texts
}

func verify(cfg *tls.Config, name string, sent []*x509.Certificate) ([][]*x509.Certificate, error) {
	options := x509.VerifyOptions{Roots: cfg.RootCAs, DNSName: name, Intermediates: x509.NewCertPool()}
	if cfg.Time != nil {
		options.CurrentTime = cfg.Time()
	}
	for _, c := range sent[1:] {
		options.Intermediates.AddCert(c)
	}
	return sent[0].Verify(options)
}

func readState(to *tls.ConnectionState, result http.Header) error {
	for _, text := range result["Chain"] {
		chain, err := x509.ParseCertificates([]byte(text))
		if err != nil {
			return err
		}
		to.VerifiedChains = append(to.VerifiedChains, chain)
	}
	for _, text := range result["Timestamp"] {
		to.SignedCertificateTimestamps = append(to.SignedCertificateTimestamps, []byte(text))
	}
	to.NegotiatedProtocol = result.Get("Protocol")
	to.OCSPResponse = append(to.OCSPResponse, result.Get("Ocsp")...)
	to.TLSUnique = append(to.TLSUnique, result.Get("Unique")...)
	_, err := fmt.Sscan(result.Get("Chosen"), &to.Version, &to.CipherSuite, &to.CurveID)
	return err
}

// askProgram calls the functions with which a program checks a server.
func askProgram(cfg *tls.Config, state *tls.ConnectionState) (err error) {
	if cfg.VerifyPeerCertificate != nil {
		var raw [][]byte
		for _, c := range state.PeerCertificates {
			raw = append(raw, c.Raw)
		}
		err = cfg.VerifyPeerCertificate(raw, state.VerifiedChains)
	}
	if err == nil && cfg.VerifyConnection != nil {
		err = cfg.VerifyConnection(*state)
	}
	return err
}
