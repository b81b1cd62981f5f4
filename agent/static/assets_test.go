package static

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// newAssets returns a site with the rules of Workers, whose files contain their names.
func newAssets(tb testing.TB, routing fact.AssetRouting) *Site {
	tb.Helper()
	dir, contents := tb.TempDir(), map[string]string{
		"_redirects": "/moved.txt /a.js\n/kept /a.js 301\n/proxy /file 200\n/* /index.html 200\n",
		"_headers":   "/a.js\n  X-Rule: yes\n",
	}
	for name := range strings.FieldsSeq(`index.html 404.html file.html folder/index.html folder/404.html both.html both/index.html
		a.js moved.txt admin/secret.txt -first.txt`) {
		contents[name] = name
	}
	for name, content := range contents {
		file := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(content), 0o600)); err != nil {
			tb.Fatal(err)
		}
	}
	routing.HTMLHandling = cmp.Or(routing.HTMLHandling, fact.AutoSlash)
	routing.NotFoundHandling = cmp.Or(routing.NotFoundHandling, fact.NoHandling)
	rules, err := json.Marshal(routing)
	var packed bytes.Buffer
	if err == nil {
		_, err = files.Packing{Public: true, Extra: &files.Extra{Name: RoutingFile, Content: rules}}.Pack(&packed, dir, 1<<20)
	}
	if err != nil {
		tb.Fatal(err)
	}
	image, err := files.Open(bytes.NewReader(packed.Bytes()), int64(packed.Len()))
	if err != nil {
		tb.Fatal(err)
	}
	site, err := New(image, "")
	if err != nil {
		tb.Fatal(err)
	}
	return site
}

// outcome describes the answer to "[METHOD] PATH [HEADER=VALUE]", or says that the guest gets it.
func outcome(tb testing.TB, s *Site, asked string) string {
	tb.Helper()
	words := strings.Fields(asked)
	if words[0][0] == '/' {
		words = append([]string{http.MethodGet}, words...)
	}
	r, w := httptest.NewRequestWithContext(tb.Context(), words[0], "http://host"+words[1], nil), httptest.NewRecorder()
	for _, header := range words[2:] {
		name, value, _ := strings.Cut(header, "=")
		r.Header.Set(name, value)
	}
	if r.Pattern = "/folder"; !s.Takes(r) {
		return "guest"
	}
	if err := s.Serve(w, r); err != nil {
		tb.Fatal(err)
	}
	return strings.TrimSpace(fmt.Sprint(w.Code, " ", w.Header().Get("Location"), w.Body, " ", w.Header().Get("X-Rule")))
}

func TestHTMLHandlingGivesEachPageOnePath(t *testing.T) {
	for n, how := range fact.HTMLHandlings {
		site := newAssets(t, fact.AssetRouting{HTMLHandling: how})
		for asked, want := range map[string][4]string{
			"/":                  {"200 index.html", "200 index.html", "200 index.html", "guest"},
			"/index.html?a":      {"307 /?a", "307 /?a", "307 /?a", "200 index.html"},
			"/file":              {"200 file.html", "307 /file/", "200 file.html", "guest"},
			"/file/":             {"307 /file", "200 file.html", "307 /file", "guest"},
			"/file.html":         {"307 /file", "307 /file/", "307 /file", "200 file.html"},
			"/file/index":        {"307 /file", "307 /file/", "307 /file", "guest"},
			"/folder":            {"307 /folder/", "307 /folder/", "200 folder/index.html", "guest"},
			"/folder/":           {"200 folder/index.html", "200 folder/index.html", "307 /folder", "guest"},
			"/folder.html":       {"307 /folder/", "307 /folder/", "307 /folder", "guest"},
			"/folder/index.html": {"307 /folder/", "307 /folder/", "307 /folder", "200 folder/index.html"},
			"/both":              {"200 both.html", "307 /both/", "200 both.html", "guest"},
			"/both/":             {"200 both/index.html", "200 both/index.html", "307 /both", "guest"},
			"/both.html":         {"307 /both", "200 both.html", "307 /both", "200 both.html"},
			"/both/index.html":   {"307 /both/", "307 /both/", "200 both/index.html", "200 both/index.html"},
			"/a.js/":             {"guest", "guest", "guest", "guest"},
		} {
			if got := outcome(t, site, asked); got != want[n] {
				t.Errorf("%s, %s: got %q, want %q", how, asked, got, want[n])
			}
		}
	}
}

func TestRulesDecideBetweenAssetsAndTheGuest(t *testing.T) {
	for _, c := range []struct {
		routing fact.AssetRouting
		want    map[string]string
	}{
		{fact.AssetRouting{NotFoundHandling: fact.SinglePage}, map[string]string{
			"/a.js": "200 a.js yes", "POST /a.js": "405  yes", "/none Sec-Fetch-Mode=navigate": "guest", "/_headers": "guest",
			"/" + RoutingFile: "guest", "/moved.txt": "302 /a.js", "POST /kept?q": "301 /a.js?q", "/proxy": "200 file.html",
			"/-first.txt": "200 -first.txt",
		}},
		{fact.AssetRouting{NotFoundHandling: fact.SinglePage, Navigation: true}, map[string]string{
			"/none": "guest", "/none Sec-Fetch-Mode=navigate": "200 index.html", "/none Upgrade-Insecure-Requests=1": "200 index.html",
			"/none Sec-Fetch-Mode=cors Upgrade-Insecure-Requests=1": "guest",
		}},
		{fact.AssetRouting{Navigation: true}, map[string]string{"/none Sec-Fetch-Mode=navigate": "guest"}},
		{fact.AssetRouting{NotFoundHandling: fact.NotFoundPage, WorkerFirst: []string{"/admin/*", "!/admin/open*"}}, map[string]string{
			"/admin/secret.txt": "guest", "//admin/secret.txt": "guest", "/%61dmin/secret.txt": "guest",
			"/admin/open/../secret.txt": "guest", "/admin/open": "404 404.html", "/folder/a/b": "404 folder/404.html",
		}},
		{fact.AssetRouting{WorkerFirst: []string{"/*"}}, map[string]string{"/": "guest", "/a.js": "guest"}},
		{fact.AssetRouting{BasePath: "/docs"}, map[string]string{
			"/docs/a.js": "200 a.js", "/docs/": "200 index.html", "/a.js": "guest", "/docsa.js": "guest",
			"/docs": "307 /docs/", "/kept": "guest", "/docs/file.html": "307 /docs/file",
		}},
	} {
		site := newAssets(t, c.routing)
		for asked, want := range c.want {
			if got := outcome(t, site, asked); got != want {
				t.Errorf("%+v, %s: got %q, want %q", c.routing, asked, got, want)
			}
		}
	}
}

func FuzzRedirectsOfAssetsLeadToAFile(f *testing.F) {
	var sites []*Site
	for _, how := range fact.HTMLHandlings {
		sites = append(sites, newAssets(f, fact.AssetRouting{HTMLHandling: how}))
	}
	f.Add("/folder/index")
	f.Add("//other.example/../file.html")
	f.Fuzz(func(t *testing.T, path string) {
		for _, site := range sites {
			got := outcome(t, site, (&url.URL{Path: "/" + path}).EscapedPath())
			to, ok := strings.CutPrefix(got, "307 ")
			if ok && (strings.HasPrefix(to, "//") || !strings.HasPrefix(outcome(t, site, to), "200")) {
				t.Errorf("%s leads to %s", path, to)
			}
		}
	})
}

func TestGuestGetsPathsThatAreTooLongForAssets(t *testing.T) {
	site := newAssets(t, fact.AssetRouting{NotFoundHandling: fact.SinglePage, WorkerFirst: []string{"/api/*"}})
	for length, want := range map[int]bool{maxPath: true, maxPath + 1: false} {
		if got := outcome(t, site, "/"+strings.Repeat("a", length-1)) != "guest"; got != want {
			t.Errorf("the assets take a path of %d bytes: %t", length, got)
		}
	}
}
