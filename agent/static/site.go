package static

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

const (
	// indexPage stands for the directory that contains it.
	indexPage = "index.html"
	// notFoundPage is the body of responses with status 404.
	notFoundPage = "404.html"
)

// Site serves the files of an image. It is safe for concurrent use.
type Site struct {
	image    *files.Image
	fallback string
	contents contents
}

// New returns a site. fallback is the file that answers for unknown paths, or "".
func New(image *files.Image, fallback string) (*Site, error) {
	s := &Site{image: image, fallback: fallback}
	if _, ok := s.file(fallback); fallback != "" && !ok {
		return nil, fmt.Errorf("the static files don't include %q, the page for unknown paths: give its path inside their directory",
			fallback)
	}
	return s, nil
}

// Serve answers a request. Its Pattern is the path at which the files begin. Serve returns an error
// if the response is missing or incomplete because a file can't be read.
func (s *Site) Serve(w http.ResponseWriter, r *http.Request) error {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "files can only be read, with GET or HEAD", http.StatusMethodNotAllowed)
		return nil
	}
	asked := path.Clean("/" + r.URL.Path)
	name, slash := strings.TrimPrefix(asked, r.Pattern), strings.HasSuffix(r.URL.Path, "/")
	if file, ok := s.file(name); ok {
		if slash {
			redirect(w, r, asked)
			return nil
		}
		return s.send(w, r, name, file, http.StatusOK)
	}
	name += "/" + indexPage
	if file, ok := s.file(name); ok {
		if !slash && asked != "/" { // relative links in the page need it
			redirect(w, r, asked+"/")
			return nil
		}
		return s.send(w, r, name, file, http.StatusOK)
	}
	if file, ok := s.file(s.fallback); ok {
		return s.send(w, r, s.fallback, file, http.StatusOK)
	}
	if file, ok := s.file(notFoundPage); ok {
		return s.send(w, r, notFoundPage, file, http.StatusNotFound)
	}
	http.Error(w, "there is no such file", http.StatusNotFound)
	return nil
}

// file returns the file with a name, if clients may see it.
func (s *Site) file(name string) (files.Found, bool) {
	found, ok := s.image.Find(name)
	return found, ok && !found.IsDir() && !files.Hidden(name)
}

func redirect(w http.ResponseWriter, r *http.Request, to string) {
	w.Header().Set("Location", (&url.URL{Path: to, RawQuery: r.URL.RawQuery}).String())
	w.WriteHeader(http.StatusPermanentRedirect)
}

// send answers with a file.
func (s *Site) send(w http.ResponseWriter, r *http.Request, name string, file files.Found, status int) error {
	b, err := s.bodyFor(r, name, file)
	if err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}
	h := w.Header()
	h.Set("Content-Type", b.contentType)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Vary", "Accept-Encoding")
	if status == http.StatusOK {
		h.Set("Etag", b.etag)
		http.ServeContent(described{w, b}, r, "", time.Time{}, b)
	} else {
		b.describe(h)
		w.WriteHeader(status)
		_, _ = io.Copy(w, b) // b keeps its error, and the client may be gone
	}
	if err := b.err.Load(); err != nil {
		return fmt.Errorf("read %s: %w", name, *err)
	}
	return nil
}

// bodyFor returns a file in the best encoding that the client accepts.
func (s *Site) bodyFor(r *http.Request, name string, file files.Found) (*body, error) {
	c, err := s.contents.of(file)
	if err != nil {
		return nil, err
	}
	b := &body{content: file.Content(), etag: c.etag, contentType: cmp.Or(typeByName(name), c.guessedType)}
	accepted := strings.Join(r.Header["Accept-Encoding"], ",")
	if r.Header["Range"] != nil { // clients count the bytes of the file itself
		return b, nil
	}
	for _, e := range encodings {
		if !accepts(accepted, e.name) {
			continue
		}
		if packed, ok := s.file(name + e.suffix); ok {
			if c, err = s.contents.of(packed); err != nil {
				return nil, err
			}
			b.content, b.etag, b.encoding = packed.Content(), c.etag, e.name
			return b, nil
		}
	}
	if accepts(accepted, "gzip") && compressible(b.contentType) {
		return b, s.contents.compress(c, b)
	}
	return b, nil
}

// encodings are those of files that a build tool has compressed, best first.
var encodings = []struct{ name, suffix string }{{"br", ".br"}, {"zstd", ".zst"}, {"gzip", ".gz"}}

// accepts reports whether the value of Accept-Encoding lists an encoding, with a weight above zero.
func accepts(list, encoding string) bool {
	for item := range strings.SplitSeq(strings.ToLower(list), ",") {
		name, weight, weighted := strings.Cut(item, ";")
		if strings.TrimSpace(name) != encoding {
			continue
		}
		if !weighted {
			return true
		}
		q, err := strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(weight), "q="), 64)
		return err == nil && q > 0
	}
	return false
}

// described adds the encoding to a response once it is known to have the whole body.
// [http.ServeContent] omits the length if it sees an encoding.
type described struct {
	http.ResponseWriter

	body *body
}

// WriteHeader implements [http.ResponseWriter].
func (d described) WriteHeader(status int) {
	if status == http.StatusOK {
		d.body.describe(d.Header())
	}
	d.ResponseWriter.WriteHeader(status)
}

// ReadFrom implements [io.ReaderFrom], so that a response needs no buffer of its own.
func (d described) ReadFrom(r io.Reader) (int64, error) {
	buffer := buffers.Get().(*[bufferSize]byte)
	defer buffers.Put(buffer)
	return io.CopyBuffer(d.ResponseWriter, r, buffer[:])
}
