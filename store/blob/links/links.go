package links

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	"github.com/wasmatrix/wasmatrix/store/blob/stream"
)

const (
	// Header is the header of a response that names a blob as its body.
	Header = "Wasmatrix-Blob"
	// TokenVariable is the environment variable with the token, for guests without our SDKs.
	TokenVariable = "WASMATRIX_BLOB_TOKEN"
)

// Links makes and serves the references and signed URLs of one instance.
type Links struct {
	clock              *clock.Clock // tells when URLs expire; may be nil
	token              string
	key                func(context.Context) ([]byte, error)
	downloads, uploads atomic.Int32 // in progress
}

// New returns the links of an instance. key returns the key for signatures, which all instances of
// an app share.
func New(c *clock.Clock, key func(context.Context) ([]byte, error)) *Links {
	return &Links{token: rand.Text(), clock: c, key: key}
}

// Token returns the secret that references must contain.
func (l *Links) Token() string { return l.token }

// Reference returns the value of [Header] for a blob, if the session may read it.
func (l *Links) Reference(ctx context.Context, s *capability.Session, n stream.Name) (string, error) {
	if err := n.Check(ctx, s, capability.ReadKey); err != nil {
		return "", err
	}
	where := url.Values{"token": {l.token}, "capability": {n.CapabilityID}, "bucket": {n.Bucket}}
	return where.Encode() + "&key=" + url.PathEscape(n.Key), nil
}

var errReference = errors.New("its header " + Header + " is invalid or has the wrong token: use an SDK, or send token=$" +
	TokenVariable + "&key=KEY with the key percent-encoded; a proxy must not pass on this header")

// take removes the reference from the header of a response, and returns the blob that it names.
func (l *Links) take(h http.Header) (stream.Name, error) {
	values := h[Header]
	delete(h, Header)
	if len(values) != 1 {
		return stream.Name{}, errReference
	}
	// The key is the whole rest. So a client can't choose the bucket if a guest doesn't encode it.
	where, encoded, found := strings.Cut(values[0], "&key=")
	fields, err := url.ParseQuery(where)
	if !found || err != nil || subtle.ConstantTimeCompare([]byte(fields.Get("token")), []byte(l.token)) != 1 {
		return stream.Name{}, errReference
	}
	key, err := url.PathUnescape(encoded)
	if err != nil {
		return stream.Name{}, errReference
	}
	id := cmp.Or(fields.Get("capability"), capability.TypeBlob) // the default provider
	return stream.Name{CapabilityID: id, Bucket: fields.Get("bucket"), Key: key}, nil
}
