package modulestore

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

const prefix = "sha256:"

// Hash identifies a module: "sha256:" and 64 lower-case hex digits.
type Hash string

// ParseHash parses a hash.
func ParseHash(s string) (Hash, error) {
	if digits, ok := strings.CutPrefix(s, prefix); !ok || !atomicfile.IsHash(digits) {
		return "", fmt.Errorf("module hash %q: want sha256: and 64 lower-case hex digits", s)
	}
	return Hash(s), nil
}

// Sum returns the hash of a module's bytes.
func Sum(module []byte) Hash { return ofDigest(sha256.Sum256(module)) }

// Short returns the first 12 digits, enough for people to tell modules apart.
func (h Hash) Short() string {
	if len(h) < len(prefix)+12 {
		return string(h)
	}
	return string(h[len(prefix) : len(prefix)+12])
}

func (h Hash) digits() string { return strings.TrimPrefix(string(h), prefix) }

func ofDigest(d [sha256.Size]byte) Hash { return Hash(prefix + hex.EncodeToString(d[:])) }
