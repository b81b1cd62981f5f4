package links

import (
	"cmp"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/blob/stream"
)

// Limits of the transfers of one instance. Engines have buffers for each.
const (
	maxDownloads = 1024
	maxUploads   = 32
)

// Send sends the blob that [Header] names, in a response that a guest has prepared with a status.
// An error is for the instance's log. If responded is false, the caller must still answer.
// Otherwise the client has an error status, or an incomplete body if the error is [ErrIncomplete].
func (l *Links) Send(w http.ResponseWriter, r *http.Request, s *capability.Session, status int) (responded bool, err error) {
	n, err := l.take(w.Header())
	if err != nil {
		return false, err
	}
	for name := range w.Header() { // they describe the guest's own body
		if name == "Content-Length" || name == "Content-Encoding" || name == "Content-Range" || name == "Trailer" ||
			strings.HasPrefix(name, http.TrailerPrefix) {
			delete(w.Header(), name)
		}
	}
	err = l.download(w, r, s, n, status)
	if e, ok := err.(*capability.Error); ok { //nolint:errorlint // a wrapped one has come too late for a status
		if isDenial(e) {
			return false, fmt.Errorf("it may not send a blob: %w", e)
		}
		return true, refuse(w, e)
	}
	return true, err
}

// download sends a blob. It returns an [*capability.Error] if it has sent nothing.
func (l *Links) download(w http.ResponseWriter, r *http.Request, s *capability.Session, n stream.Name, status int) error {
	defer l.downloads.Add(-1)
	if l.downloads.Add(1) > maxDownloads {
		return capability.Errorf(capability.Unavailable, "%d downloads are in progress, which is the limit", maxDownloads)
	}
	if capability.ValidateKey(n.Key) != nil { // clients often choose it
		return capability.NoBlob(n.Bucket, "")
	}
	blob, err := stream.Open(r.Context(), s, n)
	if err != nil {
		return capability.FromError(err)
	}
	defer blob.Close()
	describe(w.Header(), blob.BlobInfo)
	to := buffered{w}
	if status == http.StatusOK && (r.Method == http.MethodGet || r.Method == http.MethodHead) {
		if strings.Contains(r.Header.Get("Range"), ",") { // each range may be a call of another node
			r = r.Clone(r.Context())
			delete(r.Header, "Range")
		}
		http.ServeContent(to, r, "", blob.Modified, blob)
	} else {
		w.Header().Set("Content-Length", strconv.FormatInt(blob.Size, 10))
		if w.WriteHeader(status); r.Method != http.MethodHead {
			_, _ = to.ReadFrom(blob) // blob keeps its error, and the client may be gone
		}
	}
	if err := blob.Err(); err != nil {
		return fmt.Errorf("%w: read blob %q: %w", ErrIncomplete, n.Key, err)
	}
	return nil
}

// describe adds the headers of a blob. The uploader controls its content, and often its type. So
// the blob must not run as a page of the app, unless the guest has set the type.
func describe(h http.Header, b capability.BlobInfo) {
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Etag", `"`+b.ETag+`"`)
	h.Set("Cache-Control", cmp.Or(strings.Join(h["Cache-Control"], ", "), "private, no-cache"))
	if h.Get("Content-Type") != "" {
		return
	}
	h.Set("Content-Type", cmp.Or(b.ContentType, capability.DefaultContentType))
	if !isPassive(b.ContentType) {
		h.Add("Content-Security-Policy", "sandbox")
		h.Set("Content-Disposition", cmp.Or(h.Get("Content-Disposition"), "attachment")) // a route may replace the policy
	}
}

// isPassive reports whether browsers show a type without running scripts in it.
func isPassive(contentType string) bool {
	media, _, err := mime.ParseMediaType(contentType)
	if err != nil || strings.Contains(contentType, ",") || strings.Contains(media, "xml") {
		return false
	}
	kind, _, _ := strings.Cut(media, "/")
	return kind == "image" || kind == "audio" || kind == "video" || media == "text/plain" || media == "application/pdf"
}

// copied is how many bytes of a blob are sent at once. The voters read pieces of this size.
const copied = 256 << 10

var buffers = sync.Pool{New: func() any { return new([copied]byte) }}

// buffered copies in larger parts than [io.Copy], which saves system calls.
type buffered struct{ http.ResponseWriter }

// ReadFrom implements [io.ReaderFrom].
func (b buffered) ReadFrom(from io.Reader) (int64, error) {
	buffer := buffers.Get().(*[copied]byte) //nolint:forcetypeassert // it holds nothing else
	defer buffers.Put(buffer)
	return io.CopyBuffer(b.ResponseWriter, from, buffer[:]) //nolint:wrapcheck // io.ReaderFrom
}
