package textfile

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// MaxBytes is the maximum size of a file. The largest usual ones are bundles of certificates, with
// some hundred KiB.
const MaxBytes = 4 << 20

var errTooLarge = fmt.Errorf("the file is larger than %dMiB", MaxBytes>>20)

// Read returns the content of a file as UTF-8 without a byte-order mark. Bytes of a file without
// such a mark stay as they are. It returns an error if the file is larger than [MaxBytes].
func Read(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()                      // it was only read
	raw, err := io.ReadAll(io.LimitReader(f, MaxBytes+1)) // pipes and devices have no size
	if err != nil {
		return nil, err
	}
	if len(raw) > MaxBytes {
		return nil, &fs.PathError{Op: "read", Path: path, Err: errTooLarge}
	}
	return Decode(raw), nil
}

// ReadAll is like [Read] for a stream.
func ReadAll(r io.Reader) ([]byte, error) { return io.ReadAll(NewReader(r)) }

// NewReader returns a reader that decodes as [Read] does.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Decode is like [Read] for content in memory.
func Decode(raw []byte) []byte {
	text, _ := ReadAll(bytes.NewReader(raw)) // the decoders replace what is invalid
	return text
}

// Lines is like [Decode], and also ends each line with a plain line feed.
func Lines(raw []byte) string { return lineEnds.Replace(string(Decode(raw))) }

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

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
