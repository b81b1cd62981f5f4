package sockets

import (
	"encoding/pem"
	"os"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Roots returns the host's bundle of root certificates in DER. Package x509 can't list the roots
// that it trusts.
func Roots() ([][]byte, error) {
	for _, name := range []string{
		os.Getenv("SSL_CERT_FILE"), "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
		"/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem",
	} {
		if bundle, err := os.ReadFile(name); err == nil { //nolint:gosec // the operator has set it
			return certificatesIn(bundle), nil
		}
	}
	return nil, capability.Errorf(capability.NotFound,
		"this host has no root certificates; install its package ca-certificates, or set SSL_CERT_FILE for the node")
}

// certificatesIn returns the certificates in a file, which may also have keys.
func certificatesIn(bundle []byte) (all [][]byte) {
	for block, rest := pem.Decode(bundle); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			all = append(all, block.Bytes)
		}
	}
	return all
}
