//go:build all

package mirror

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestEtcdIsReachedWithoutProxy(t *testing.T) {
	t.Parallel()
	_, port, _ := net.SplitHostPort(startEtcd(t).addr)
	// Connections to this address reach the same host.
	etcd, err := Config{Etcd: Etcd{Endpoints: []string{"0.0.0.0:" + port}}}.client(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer etcd.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := etcd.Get(ctx, root); err != nil {
		t.Error(err)
	}
}

// certificates holds the files of a certificate authority, of an etcd on 127.0.0.1, and of a
// client.
type certificates struct {
	ca             string
	pool           *x509.CertPool
	server, client struct{ cert, key string }
}

func newCertificates(t *testing.T) certificates {
	t.Helper()
	dir := t.TempDir()
	serial := int64(0)
	write := func(name, kind string, raw []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: raw}), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	sign := func(name string, parent *x509.Certificate, by *ecdsa.PrivateKey,
		usage x509.ExtKeyUsage) (*x509.Certificate, *ecdsa.PrivateKey, string, string) {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		serial++
		template := &x509.Certificate{
			SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: name},
			NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
			KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{usage},
			IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		}
		if parent == nil {
			template.IsCA, template.BasicConstraintsValid, template.KeyUsage, template.ExtKeyUsage = true, true,
				x509.KeyUsageCertSign, nil
			parent, by = template, key
		}
		raw, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), by)
		if err != nil {
			t.Fatal(err)
		}
		cert, err := x509.ParseCertificate(raw)
		if err != nil {
			t.Fatal(err)
		}
		der, err := x509.MarshalECPrivateKey(key)
		if err != nil {
			t.Fatal(err)
		}
		return cert, key, write(name+".pem", "CERTIFICATE", raw), write(name+".key", "EC PRIVATE KEY", der)
	}
	var c certificates
	var ca *x509.Certificate
	var by *ecdsa.PrivateKey
	ca, by, c.ca, _ = sign("authority", nil, nil, x509.ExtKeyUsageAny)
	c.pool = x509.NewCertPool()
	c.pool.AddCert(ca)
	// etcd's own gateway uses the server's certificate as a client.
	_, _, c.server.cert, c.server.key = sign("etcd", ca, by, x509.ExtKeyUsageServerAuth)
	_, _, c.client.cert, c.client.key = sign("wasmatrix-node", ca, by, x509.ExtKeyUsageClientAuth)
	return c
}
