package node

import (
	"bytes"
	"unicode/utf8"

	"golang.org/x/net/idna"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// Functions are those that the TypeScript of this directory declares. Those that don't yield work
// at about the speed of memory.
var Functions = native.Functions{
	"nodeCompare":   func(c *native.Call) (any, error) { return bytes.Compare(c.Bytes(0), c.Bytes(1)), nil },
	"nodeIsUTF8":    func(c *native.Call) (any, error) { return utf8.Valid(c.Bytes(0)), nil },
	"nodeIndex":     func(c *native.Call) (any, error) { return c.Index(c.Bytes(0), c.Bytes(1)), nil },
	"nodeLastIndex": func(c *native.Call) (any, error) { return c.LastIndex(c.Bytes(0), c.Bytes(1)), nil },
	"nodePunycode":  punycode,
}

// longestDomain limits the input of [punycode] in bytes, because that takes quadratic time.
const longestDomain = 2048

func punycode(c *native.Call) (any, error) {
	switch domain := c.Text(0); {
	case len(domain) > longestDomain:
		return nil, native.RangeError("a domain can have up to %d bytes", longestDomain)
	case c.Bool(1):
		return idna.ToASCII(domain)
	default:
		return idna.ToUnicode(domain)
	}
}
