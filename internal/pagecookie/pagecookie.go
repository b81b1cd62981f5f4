package pagecookie

import (
	"net/http"
	"slices"
	"strings"
)

const (
	// OfNode holds the session of a browser on a node's page. The prefix makes browsers send it only
	// to that host, and only over HTTPS.
	OfNode = "__Host-wasmatrix"
	// OfCommand holds the session of a browser on the page of wasmatrix ui and wasmatrix dev.
	OfCommand = "wasmatrix-ui"
)

// Hide removes the cookies of the status page from a request. The others stay as they were sent.
func Hide(h http.Header) {
	lines := h["Cookie"]
	if !slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, "wasmatrix") }) {
		return
	}
	h.Del("Cookie")
	for _, line := range lines {
		if others := slices.DeleteFunc(strings.Split(line, ";"), isOurs); len(others) > 0 {
			h.Add("Cookie", strings.TrimSpace(strings.Join(others, ";")))
		}
	}
}

// Protect removes the fields of a response that would set or delete a cookie of the status page.
func Protect(h http.Header) {
	if lines := h["Set-Cookie"]; slices.ContainsFunc(lines, isOurs) {
		h["Set-Cookie"] = slices.DeleteFunc(slices.Clone(lines), isOurs) // other responses may share the slice
	}
}

// isOurs reports whether a text begins with one of the cookies. Browsers return a cookie without a
// name as its bare value, so "=NAME=VALUE" counts, too.
func isOurs(text string) bool {
	pair, _, _ := strings.Cut(strings.TrimLeft(text, "= \t"), ";")
	name, _, _ := strings.Cut(pair, "=")
	name = strings.TrimSpace(name)
	return name == OfNode || name == OfCommand
}
