package autotls

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
)

// newKey returns a private key in PEM.
func newKey() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalECPrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), err
}

func parseKey(text []byte) (crypto.Signer, error) {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, errors.New("the stored key is not in PEM")
	}
	return x509.ParseECPrivateKey(block.Bytes)
}

// pair is a certificate with its private key.
type pair struct {
	tls.Certificate

	fingerprint string
}

// parsePair returns an error unless a text has a certificate for a host, and its key.
func parsePair(host string, text []byte) (*pair, error) {
	c, err := tls.X509KeyPair(text, text)
	if err == nil {
		err = c.Leaf.VerifyHostname(host)
	}
	if err != nil {
		return nil, fmt.Errorf("certificate for %s: %w", host, err)
	}
	sum := sha256.Sum256(c.Leaf.Raw)
	return &pair{c, hex.EncodeToString(sum[:])}, nil
}
