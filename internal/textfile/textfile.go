package textfile

import (
	"bytes"
	"crypto/tls"
	"io"
	"os"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Read returns the content of a file as UTF-8 without a byte-order mark. Bytes of a file without
// such a mark stay as they are.
func Read(path string) ([]byte, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return ReadAll(bytes.NewReader(raw))
}

// ReadAll is like [Read] for a stream.
func ReadAll(r io.Reader) ([]byte, error) {
	return io.ReadAll(transform.NewReader(r, unicode.BOMOverride(encoding.Nop.NewDecoder())))
}

// KeyPair reads a certificate and its key, both in PEM format.
func KeyPair(certificate, key string) (tls.Certificate, error) {
	chain, err := Read(certificate)
	if err != nil {
		return tls.Certificate{}, err
	}
	private, err := Read(key)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(chain, private)
}
