package world

import (
	"net/url"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// isValid reports whether a part of a message is valid. If not, it is the result of the call.
func (c Call) isValid(valid bool) bool {
	if !valid {
		c.Result().SetCase(abi.Failed)
	}
	return valid
}

// isMethod reports whether a name is a token, as RFC 9110 calls it.
func isMethod(name string) bool { return httpguts.ValidHeaderFieldName(name) }

// isScheme reports whether a text can be the scheme of a URL.
func isScheme(text string) bool {
	for i, r := range text {
		letter := 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z'
		if !letter && (i == 0 || !strings.ContainsRune("0123456789+-.", r)) {
			return false
		}
	}
	return text != ""
}

// isAuthority reports whether a text can be the host of a URL, perhaps with a user and a port.
func isAuthority(text string) bool {
	u, err := url.Parse("http://" + text)
	return err == nil && u.Hostname() != "" && !strings.ContainsAny(text, "/?#")
}

// isPath reports whether a text can be the path and query of a URL. Like other hosts, it accepts
// some characters that RFC 3986 forbids, as they are common.
func isPath(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r == 0x7f || strings.ContainsRune("<>`", r) })
}
