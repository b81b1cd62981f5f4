package links

import (
	"cmp"
	"fmt"
	"io"
	"mime"
	"net/http"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/blob/stream"
)

// Serve answers a request for which [IsSigned] is true, within the grants of a session. An error is
// for the instance's log: the client has an error status, or an incomplete body if the error is
// [ErrIncomplete].
func (l *Links) Serve(w http.ResponseWriter, r *http.Request, s *capability.Session) error {
	key, err := l.key(r.Context())
	if err != nil {
		return refuse(w, capability.FromError(err))
	}
	p, valid := verify(key, r.URL)
	n := stream.Name{CapabilityID: p.CapabilityID, Bucket: p.Bucket, Key: p.Key}
	switch {
	case !valid:
		http.Error(w, "the URL has no valid signature of this app: it was changed, or leads to another route", http.StatusForbidden)
	case r.Method == http.MethodOptions: // a route allows other origins with its header Access-Control-Allow-Origin
		w.Header().Set("Access-Control-Allow-Methods", p.Method)
		w.Header().Set("Access-Control-Allow-Headers", "Content-Type, If-Match, If-None-Match, Range")
		w.WriteHeader(http.StatusNoContent)
	case l.clock.Expired(time.UnixMilli(p.Until + 1)):
		http.Error(w, "the URL has expired: ask the app for a new one", http.StatusForbidden)
	case r.Method == http.MethodPut && p.Method == http.MethodPut:
		err = l.upload(w, r, s, n, p)
	case (r.Method == http.MethodGet || r.Method == http.MethodHead) && p.Method == http.MethodGet:
		if p.ContentType != "" {
			w.Header().Set("Content-Type", p.ContentType)
		}
		err = l.download(w, r, s, n, http.StatusOK)
	default:
		w.Header().Set("Allow", p.Method)
		http.Error(w, "the URL is only for the method "+p.Method, http.StatusMethodNotAllowed)
	}
	if e, ok := err.(*capability.Error); ok { //nolint:errorlint // a wrapped one has come too late for a status
		return refuse(w, e)
	}
	return err
}

// upload stores the body of a request. It returns an [*capability.Error] if it has not answered.
func (l *Links) upload(w http.ResponseWriter, r *http.Request, s *capability.Session, n stream.Name, p permit) error {
	defer l.uploads.Add(-1)
	if l.uploads.Add(1) > maxUploads {
		return capability.Errorf(capability.Unavailable, "%d uploads are in progress, which is the limit", maxUploads)
	}
	given := r.Header.Get("Content-Type")
	if p.ContentType != "" && mediaType(given) != mediaType(p.ContentType) {
		http.Error(w, "the upload needs the header Content-Type: "+p.ContentType, http.StatusUnsupportedMediaType)
		return nil
	}
	o := capability.PutOptions{
		ContentType: cmp.Or(p.ContentType, given),
		If:          capability.BlobCondition{Match: r.Header.Get("If-Match"), NoneMatch: r.Header.Get("If-None-Match")},
	}
	if p.IfAbsent {
		o.If.NoneMatch = capability.AnyETag
	}
	if r.ContentLength >= 0 {
		o.Size = &r.ContentLength
	}
	most := cmp.Or(p.MaxSize, capability.MaxBlob)
	body := &uploadBody{from: r.Body, left: most, allowed: func() error { return n.Check(r.Context(), s, capability.WriteKey) }}
	var info capability.BlobInfo
	var err error
	if r.ContentLength <= most {
		info, err = s.Blobs(n.CapabilityID).Put(r.Context(), n.Bucket, n.Key, body, o)
	}
	switch {
	case r.ContentLength > most || body.left < 0:
		http.Error(w, fmt.Sprintf("the upload exceeds the limit of %d bytes", most), http.StatusRequestEntityTooLarge)
	case err != nil:
		return capability.FromError(err)
	default:
		w.Header().Set("Etag", `"`+info.ETag+`"`)
		w.WriteHeader(http.StatusCreated)
	}
	return nil
}

func mediaType(contentType string) string {
	media, _, _ := mime.ParseMediaType(contentType) // empty if it is invalid
	return media
}

// uploadBody fails if a body is too long, or its permission is revoked.
type uploadBody struct {
	from    io.Reader
	left    int64 // negative if it is too long
	allowed func() error
}

func (b *uploadBody) Read(p []byte) (int, error) {
	n, err := b.from.Read(p)
	if b.left -= int64(n); b.left < 0 {
		return 0, capability.Errorf(capability.Exhausted, "the upload is too long")
	}
	if denied := b.allowed(); denied != nil {
		return 0, denied
	}
	return n, err //nolint:wrapcheck // io.Reader
}
