package links

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/blob/stream"
)

const (
	// parameter begins the query of a signed URL. Its value is a permit and its signature.
	parameter = "wasmatrix-blob="
	// directory is the part of the path between the route and the blob's name.
	directory = "_blob"

	usualExpiry = 15 * time.Minute
	maxExpiry   = 7 * 24 * time.Hour
)

// URL describes what a signed URL allows.
type URL struct {
	stream.Name

	Method      string        // GET or PUT
	Route       string        // the path of a route; default "/"
	ContentType string        // that an upload must have, or that a download gets; optional
	Expires     time.Duration // from now; default 15 minutes
	MaxSize     int64         // of an upload, in bytes; default: that of all blobs
	IfAbsent    bool          // an upload must not replace a blob
}

// permit is what is signed. URLs last for a week, so nodes of other versions must understand it.
type permit struct {
	Method       string `json:"m"`
	CapabilityID string `json:"c"`
	Bucket       string `json:"b"`
	Key          string `json:"k"`
	Until        int64  `json:"u"` // in milliseconds since 1970
	ContentType  string `json:"t,omitempty"`
	MaxSize      int64  `json:"s,omitempty"`
	IfAbsent     bool   `json:"a,omitempty"`
}

// Sign returns the path and the query of a URL, if the session may do itself what that allows.
func (l *Links) Sign(ctx context.Context, s *capability.Session, u URL) (string, error) {
	u.Method = strings.ToUpper(u.Method)
	if err := u.validate(); err != nil {
		return "", err
	}
	does := capability.ReadKey
	if u.Method == http.MethodPut {
		does = capability.WriteKey
	}
	bucket, err := s.CheckBlobs(ctx, u.CapabilityID, does, u.Bucket)
	if err != nil {
		return "", err
	}
	key, err := l.key(ctx)
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(permit{
		Method: u.Method, CapabilityID: u.CapabilityID, Bucket: bucket, Key: u.Key, ContentType: u.ContentType, MaxSize: u.MaxSize,
		IfAbsent: u.IfAbsent, Until: l.clock.Now().Add(cmp.Or(u.Expires, usualExpiry)).UnixMilli(),
	})
	if err != nil {
		return "", fmt.Errorf("encode a signed URL: %w", err)
	}
	name := path.Base(path.Clean("/" + u.Key)) // browsers save the blob under this name
	at := url.URL{Path: path.Join("/", u.Route, directory, name)}
	encoded := base64.RawURLEncoding.EncodeToString(text)
	return at.EscapedPath() + "?" + parameter + encoded + "." + signature(key, at.Path, encoded), nil
}

func (u URL) validate() error {
	invalid := func(format string, args ...any) error {
		return capability.Errorf(capability.InvalidRequest, "can't sign a URL: "+format, args...)
	}
	switch {
	case u.Method != http.MethodGet && u.Method != http.MethodPut:
		return invalid("method %.20q; want GET or PUT", u.Method)
	case u.Expires < 0 || u.Expires > maxExpiry:
		return invalid("it would expire after %s; want up to 7 days", u.Expires)
	case u.MaxSize < 0 || u.MaxSize > capability.MaxBlob:
		return invalid("size limit %d; want up to %d bytes", u.MaxSize, int64(capability.MaxBlob))
	case u.Method == http.MethodGet && (u.MaxSize != 0 || u.IfAbsent):
		return invalid("only an upload has a size limit or a condition; use the method PUT")
	case u.Route != "" && (u.Route[0] != '/' || len(u.Route) > capability.MaxKey):
		return invalid("route %.64q; want a path without a host, such as /api", u.Route)
	case u.ContentType != "" && !isMediaType(u.ContentType):
		return invalid("content type %.64q; want one such as image/png", u.ContentType)
	}
	return capability.ValidateKey(u.Key)
}

func isMediaType(text string) bool {
	media, _, err := mime.ParseMediaType(text)
	return err == nil && len(text) <= capability.MaxContentType && strings.Contains(media, "/") && !strings.Contains(media, "*")
}

// signature covers the path, so that a blob can't appear under another name of the site.
func signature(key []byte, urlPath, permit string) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(permit + " " + urlPath))
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}

// IsSigned reports whether a request claims to have a signed URL. No guest gets such a request.
func IsSigned(r *http.Request) bool { return strings.HasPrefix(r.URL.RawQuery, parameter) }

// Redact returns the URI of a request for logs, without what makes it a signed URL.
func Redact(uri string) string {
	if before, _, signed := strings.Cut(uri, "?"+parameter); signed {
		return before + "?" + parameter + "REDACTED"
	}
	return uri
}

// verify returns the permit of a URL, and reports whether it was signed with the key.
func verify(key []byte, u *url.URL) (p permit, valid bool) {
	value, _, _ := strings.Cut(strings.TrimPrefix(u.RawQuery, parameter), "&")
	encoded, signed, _ := strings.Cut(value, ".")
	if !hmac.Equal([]byte(signed), []byte(signature(key, u.Path, encoded))) {
		return p, false
	}
	text, err := base64.RawURLEncoding.DecodeString(encoded)
	valid = err == nil && json.Unmarshal(text, &p) == nil
	return p, valid
}
