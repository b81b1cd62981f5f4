package jsnet_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

// Uptime Kuma didn't start without tls.rootCertificates, and reported each HTTPS server as down.
func TestProcessesCanReadCertificates(t *testing.T) {
	authority := func(name string) *x509.Certificate {
		return &x509.Certificate{
			Subject: pkix.Name{CommonName: name, Organization: []string{"Tests, Inc."}}, IsCA: true, BasicConstraintsValid: true,
		}
	}
	root := issue(t, authority("root"), nil)
	middle := issue(t, authority("middle"), root)
	leaf := issue(t, &x509.Certificate{
		Subject: pkix.Name{CommonName: "leaf.test"}, DNSNames: []string{"a.test", "*.b.test"}, EmailAddresses: []string{"me@a.test"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}, middle)
	leaf.Certificate = append(leaf.Certificate, middle.Leaf.Raw)
	start := func() string {
		server := httptest.NewUnstartedServer(http.HandlerFunc(answer))
		server.Config.ErrorLog = log.New(io.Discard, "", 0)
		server.TLS = &tls.Config{Certificates: []tls.Certificate{*leaf}}
		server.StartTLS()
		t.Cleanup(server.Close)
		return server.Listener.Addr().String()
	}
	key, err := x509.MarshalPKCS8PrivateKey(leaf.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	env := map[string]string{
		"SHARED": start(), "OWN": start(), "KEY": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})),
		"ROOT": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Leaf.Raw})),
	}
	bundle := filepath.Join(t.TempDir(), "roots.pem")
	if err := os.WriteFile(bundle, []byte(env["KEY"]+env["ROOT"]), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SSL_CERT_FILE", bundle)
	p := jstest.OpenProviders(t, false)
	p.TrustOnly(t, root.Leaf)
	p.Grants = []string{"tcp=tcp:connect:" + env["OWN"], "http=http:request,http:domain:" + env["SHARED"]}
	exit, output := p.RunProcess(t.Context(), t, jstest.App{
		Source: "import './testdata/certificates.js'", Spec: runtime.Spec{Env: env},
	})
	if exit != (runtime.Exit{HasCode: true}) || output != "done\n" {
		t.Errorf("%+v\n%s", exit, output)
	}
}

// issue returns a new certificate, which is self-signed without an issuer.
func issue(t *testing.T, template *x509.Certificate, issuer *tls.Certificate) *tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template.SerialNumber, template.NotBefore = big.NewInt(0xabc), time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)
	template.NotAfter = time.Now().AddDate(1, 0, 0)
	if issuer == nil {
		issuer = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, issuer.Leaf, key.Public(), issuer.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: parsed}
}
