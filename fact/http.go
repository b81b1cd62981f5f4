package fact

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// DefaultMaxBody limits the body of a request in bytes, unless a spec has a limit of its own.
	DefaultMaxBody = 128 << 20
	// largestMaxBody is the highest such limit.
	largestMaxBody = 1 << 40
)

// HasMaxBody reports whether a spec has its own limit for the bodies of requests.
func HasMaxBody(s *pb.InstanceSpec) bool { return s.GetHttpMaxBodyBytes() != 0 }

func validateMaxBody(s *pb.InstanceSpec) error {
	switch {
	case HasMaxBody(s) && !ServesHTTP(s):
		return errors.New("--http-max-body needs a route: add one, such as --http /")
	case s.GetHttpMaxBodyBytes() > largestMaxBody:
		return fmt.Errorf("--http-max-body of %d bytes: at most %dGiB", s.GetHttpMaxBodyBytes(), largestMaxBody>>30)
	}
	return nil
}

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
