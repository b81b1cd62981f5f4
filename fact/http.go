package fact

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// SentPath returns the path of a request with the escapes that its client has chosen, or "" if
// [url.URL.EscapedPath] does that, too. For a path with a character such as |, that method would
// escape this one, and turn %2F into a slash. Spaces, which only HTTP/2 can carry, are escaped.
func SentPath(u *url.URL) string {
	if u.RawPath == "" || u.RawPath == u.EscapedPath() {
		return ""
	}
	if path, err := url.PathUnescape(u.RawPath); err != nil || path != u.Path {
		return ""
	}
	return strings.ReplaceAll(u.RawPath, " ", "%20")
}

// AnnounceTrailers restores the header Trailer, which package net/http turns into the keys of the
// trailers.
func AnnounceTrailers(header, trailers http.Header) {
	if len(trailers) > 0 {
		header.Set("Trailer", strings.Join(slices.Sorted(maps.Keys(trailers)), ", "))
	}
}
