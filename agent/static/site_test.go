package static

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

var long = strings.Repeat("0123456789", 10_000)

// directory writes the files of a site. A content with "->" in front is the target of a link.
func directory(tb testing.TB) string {
	tb.Helper()
	dir := tb.TempDir()
	for name, content := range map[string]string{
		"index.html": "home", "404.html": "lost", "guide/index.html": "guide", "bare/ü x.TXT": "text", "empty.css": "",
		"long.css": long, "long.png": long, "app.js": long, "app.js.br": "brotli", "LICENSE": "words",
		".env": "private", ".git/config": "private", ".well-known/security.txt": "contact", `\host/index.html`: "odd",
		"latest": "->guide", "guide/up.html": "->../index.html", "out": "->../index.html", "root": "->/index.html", "loop": "->loop",
	} {
		file := filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(file), 0o700)
		if target, isLink := strings.CutPrefix(content, "->"); isLink {
			err = errors.Join(err, os.Symlink(target, file))
		} else {
			err = errors.Join(err, os.WriteFile(file, []byte(content), 0o600))
		}
		if err != nil {
			tb.Fatal(err)
		}
	}
	return dir
}

// newSite returns a site and the file that it reads. Hidden files are packed, as another client of
// the API may do.
func newSite(tb testing.TB, fallback string) (*Site, *os.File) {
	tb.Helper()
	const size = 1 << 20
	packed, err := os.Create(filepath.Join(tb.TempDir(), "packed"))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = packed.Close() })
	if _, err := new(files.Packing).Pack(packed, directory(tb), size); err != nil {
		tb.Fatal(err)
	}
	image, err := files.Open(packed, size)
	if err != nil {
		tb.Fatal(err)
	}
	s, err := New(image, fallback)
	if err != nil {
		tb.Fatal(err)
	}
	return s, packed
}

// ask sends a request such as "GET /docs/a|Range: bytes=0-1" for the route /docs.
func ask(t *testing.T, s *Site, request string) *httptest.ResponseRecorder {
	t.Helper()
	lines := strings.Split(request, "|")
	method, target, _ := strings.Cut(lines[0], " ")
	r, w := httptest.NewRequest(method, target, http.NoBody), httptest.NewRecorder()
	r.Pattern = "/docs"
	for _, line := range lines[1:] {
		name, value, _ := strings.Cut(line, ": ")
		r.Header.Add(name, value)
	}
	if err := s.Serve(w, r); err != nil {
		t.Fatal(err)
	}
	return w
}

func TestAnswers(t *testing.T) {
	s, _ := newSite(t, "")
	for _, c := range []struct {
		request      string
		status       int
		body, header string
	}{
		{"GET /docs/", 200, "home", "Content-Type: text/html; charset=utf-8"},
		{"GET /docs?a=1", 308, "", "Location: /docs/?a=1"},
		{"GET //docs/guide", 308, "", "Location: /docs/guide/"},
		{"GET /docs/app.js/", 308, "", "Location: /docs/app.js"},
		{"GET /docs/guide/index.html", 200, "guide", ""},
		{"GET /docs/bare/%C3%BC%20x.TXT", 200, "text", "Content-Type: text/plain; charset=utf-8"},
		{"GET /docs/LICENSE", 200, "words", "Content-Type: text/plain; charset=utf-8"},
		{"GET /docs/empty.css", 200, "", "Content-Length: 0"},
		{"HEAD /docs/long.css", 200, "", "Content-Length: 100000"},
		{"POST /docs/", 405, "files can only be read, with GET or HEAD\n", "Allow: GET, HEAD"},
		{"GET /docs/bare/", 404, "lost", "Etag: "},
		{"GET /docs/none|Range: bytes=0-1", 404, "lost", ""},
		{"GET /docs/.env", 404, "lost", ""},
		{"GET /docs/guide/../%2egit/config", 404, "lost", ""},
		{"GET /docs/.well-known/security.txt", 200, "contact", ""},
		{"GET /docs/latest/", 200, "guide", ""},
		{"GET /docs/latest/up.html", 200, "home", ""},
		{"GET /docs/out", 404, "lost", ""},
		{"GET /docs/root", 404, "lost", ""},
		{"GET /docs/loop", 404, "lost", ""},
		{"GET /docs/long.css|Range: bytes=12-14|Accept-Encoding: gzip", 206, "234", "Content-Range: bytes 12-14/100000"},
		{`GET /docs/long.css|Range: bytes=12-14|If-Range: "older"`, 200, long, ""},
		{"GET /docs/long.css|Accept-Encoding: br, gzip; q=0", 200, long, "Content-Encoding: "},
		{"GET /docs/long.png|Accept-Encoding: gzip", 200, long, "Content-Encoding: "},
		{"GET /docs/app.js|Accept-Encoding: gzip, BR;q=0.5", 200, "brotli", "Content-Encoding: br"},
		{"GET /docs/app.js|Accept-Encoding: br", 200, "brotli", "Content-Type: text/javascript; charset=utf-8"},
		{"GET /docs/app.js", 200, long, "Vary: Accept-Encoding"},
	} {
		w := ask(t, s, c.request)
		name, value, _ := strings.Cut(c.header, ": ")
		if w.Code != c.status || w.Body.String() != c.body || w.Header().Get(name) != value {
			t.Errorf("%s: %d %.50q %v, want %d %.50q %s", c.request, w.Code, w.Body, w.Header(), c.status, c.body, c.header)
		}
	}
}

func TestFallbackAnswersForUnknownPaths(t *testing.T) {
	s, _ := newSite(t, "index.html")
	if w := ask(t, s, "GET /docs/users/john.doe"); w.Code != 200 || w.Body.String() != "home" ||
		w.Header().Get("Content-Type") != types[".html"] {
		t.Errorf("got %+v", w)
	}
	if _, err := New(s.image, "guide"); err == nil {
		t.Error("a directory is the fallback")
	}
}

func TestEachEncodingHasAnETagThatAllNodesKnow(t *testing.T) {
	one, _ := newSite(t, "")
	other, _ := newSite(t, "")
	const request = "GET /docs/long.css|Accept-Encoding: gzip"
	w := ask(t, one, request)
	if got := w.Header().Get("Content-Length"); got != strconv.Itoa(w.Body.Len()) {
		t.Errorf("Content-Length is %q for %d bytes", got, w.Body.Len())
	}
	r, err := gzip.NewReader(w.Body)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(r); err != nil || string(got) != long {
		t.Errorf("got %d bytes: %v", len(got), err)
	}
	known := "|If-None-Match: " + w.Header().Get("Etag")
	same, plain := ask(t, other, request+known), ask(t, other, "GET /docs/long.css"+known)
	if same.Code != 304 || plain.Code != 200 {
		t.Errorf("status %d for the same encoding, and %d for another", same.Code, plain.Code)
	}
}

func TestCompressedCopiesAreLimited(t *testing.T) {
	s, _ := newSite(t, "")
	s.contents.compressed = mostCompressed - 10
	if w := ask(t, s, "GET /docs/long.css|Accept-Encoding: gzip"); w.Body.String() != long {
		t.Errorf("got %v", w.Header())
	}
}

func TestUnreadableFilesAreErrors(t *testing.T) {
	s, packed := newSite(t, "")
	ask(t, s, "GET /docs/long.css")
	if err := packed.Close(); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"/long.css", "/app.js"} {
		err := s.Serve(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, path, http.NoBody))
		if !errors.Is(err, os.ErrClosed) {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestAllCheckoutsArePackedAlike(t *testing.T) {
	one, other := directory(t), directory(t)
	err := errors.Join(os.Chtimes(filepath.Join(other, "app.js"), time.Time{}, time.Unix(1e9, 0)),
		os.MkdirAll(filepath.Join(other, "guide", "left", "over"), 0o700), os.RemoveAll(filepath.Join(other, ".git")))
	var packed [2]bytes.Buffer
	for n, dir := range []string{one, other} {
		_, failed := files.Packing{Timeless: true, Public: true}.Pack(&packed[n], dir, 1<<20)
		err = errors.Join(err, failed)
	}
	if err != nil || packed[0].String() != packed[1].String() || strings.Contains(packed[0].String(), "private") {
		t.Errorf("the archives differ, or contain hidden files: %v", err)
	}
}

func FuzzPathsRevealNothingAndStayOnTheHost(f *testing.F) {
	s, _ := newSite(f, "")
	for _, seed := range []string{"", "//guide", `/\host`, "/latest/../.env", "/.well-known/../.git/config"} {
		f.Add(seed, "gzip;q=1")
	}
	f.Fuzz(func(t *testing.T, path, accepted string) {
		w := httptest.NewRecorder()
		err := s.Serve(w, &http.Request{
			Method: http.MethodGet, URL: &url.URL{Path: path}, Pattern: "/", Header: http.Header{"Accept-Encoding": {accepted}},
		})
		to := w.Header().Get("Location")
		if err != nil || w.Body.String() == "private" || strings.HasPrefix(to, "//") || strings.Contains(to, `\`) {
			t.Errorf("%+v: %v", w, err)
		}
	})
}
