//go:build all

package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

func TestIngressServesHTTPSAndLogsRequests(t *testing.T) {
	t.Parallel()
	dir, client := certificate(t)
	c := product.Form(t, 1, "--ingress-tls", dir, "--ingress-log", "common")
	c.Any().Run("--name", "app", "--http", "/", guest.C(t, filepath.Join("testdata", "cgi.c")))
	resp, err := client.Do(request(t, http.MethodGet, "https://"+c.Any().IP+":8080/?env", nil))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.ProtoMajor != 2 || !strings.Contains(string(body), "HTTP_X_FORWARDED_PROTO=https\n") {
		t.Errorf("the response is %s %s, %v:\n%s", resp.Proto, resp.Status, err, body)
	}
	if resp, body := exchange(t, c.Any(), request(t, http.MethodGet, "/", nil)); resp.StatusCode != http.StatusBadRequest {
		t.Errorf("plain HTTP gets %s: %s", resp.Status, body)
	}
	rig.Wait(t, "the access log", 5*time.Second, func() error {
		if want := `] "GET /?env HTTP/2.0" 200 `; !strings.Contains(c.Any().Log(), want) {
			return fmt.Errorf("it lacks %s", want)
		}
		return nil
	})
}

// certificate returns a directory with a certificate for example.com, and a client that expects it.
func certificate(t *testing.T) (dir string, client *http.Client) {
	t.Helper()
	source := httptest.NewTLSServer(nil) // it has one
	defer source.Close()
	key, err := x509.MarshalPKCS8PrivateKey(source.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	dir = t.TempDir()
	for name, block := range map[string]*pem.Block{
		"example.com.crt": {Type: "CERTIFICATE", Bytes: source.Certificate().Raw},
		"example.com.key": {Type: "PRIVATE KEY", Bytes: key},
	} {
		if err := os.WriteFile(filepath.Join(dir, name), pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	roots := x509.NewCertPool()
	roots.AddCert(source.Certificate())
	transport := &http.Transport{
		ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "example.com"},
	}
	t.Cleanup(transport.CloseIdleConnections)
	return dir, &http.Client{Transport: transport}
}
