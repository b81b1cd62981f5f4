package static

import (
	"bytes"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// imageOf packs files, which are given as "NAME" or "NAME=CONTENT". The name is the default
// content.
func imageOf(tb testing.TB, all ...string) *files.Image {
	tb.Helper()
	dir, content := tb.TempDir(), fstest.MapFS{}
	for _, one := range all {
		name, text, given := strings.Cut(one, "=")
		if !given {
			text = name
		}
		content[name] = &fstest.MapFile{Data: []byte(text)}
	}
	var packed bytes.Buffer
	if err := os.CopyFS(dir, content); err != nil {
		tb.Fatal(err)
	}
	if _, err := new(files.Packing).Pack(&packed, dir, 1<<24); err != nil {
		tb.Fatal(err)
	}
	image, err := files.Open(bytes.NewReader(packed.Bytes()), int64(packed.Len()))
	if err != nil {
		tb.Fatal(err)
	}
	return image
}

func siteOf(tb testing.TB, fallback string, all ...string) *Site {
	tb.Helper()
	s, err := New(imageOf(tb, all...), fallback)
	if err != nil {
		tb.Fatal(err)
	}
	return s
}

// answer is what a request must get. An empty body is not compared.
type answer struct {
	request      string
	status       int
	body, header string
}

func wantAnswers(t *testing.T, s *Site, all ...answer) {
	t.Helper()
	for _, c := range all {
		w := ask(t, s, c.request)
		name, value, _ := strings.Cut(c.header, ": ")
		if w.Code != c.status || c.body != "" && w.Body.String() != c.body || w.Header().Get(name) != value {
			t.Errorf("%s: %d %.50q %v, want %d %q %s", c.request, w.Code, w.Body, w.Header(), c.status, c.body, c.header)
		}
	}
}

func TestFilesAreFoundAsBrowsersAskForThem(t *testing.T) {
	wantAnswers(t, siteOf(t, "", "about.html", "blog.html", "blog/one.html", "both.html", "both/index.html", "cafe\u0301/\u00fc.png",
		"100%25.html", "[id]/page.js", "logo.svgz", `.well-known/apple-app-site-association={"applinks": {}}`),
		answer{"GET /docs/about", 200, "about.html", "Content-Type: text/html; charset=utf-8"},
		answer{"GET /docs/about/?a", 308, "", "Location: /docs/about?a"},
		answer{"GET /docs/blog", 200, "blog.html", ""},
		answer{"GET /docs/blog/one", 200, "blog/one.html", ""},
		answer{"GET /docs/both", 308, "", "Location: /docs/both/"},
		answer{"GET /docs/caf%C3%A9/u%CC%88.png", 200, "", "Content-Type: image/png"},
		answer{"GET /docs/100%25", 200, "100%25.html", ""},
		answer{"GET /docs/%5Bid%5D/page.js", 200, "[id]/page.js", ""},
		answer{"GET /docs/logo.svgz|Accept-Encoding: gzip", 200, "logo.svgz", "Content-Encoding: gzip"},
		answer{"GET /docs/.well-known/apple-app-site-association", 200, "", "Content-Type: application/json"},
	)
}

func TestFallbackIsOnlyForPages(t *testing.T) {
	for _, s := range []*Site{siteOf(t, "index.html", "index.html"), siteOf(t, "", "index.html", "_redirects=/* /index.html 200")} {
		wantAnswers(t, s,
			answer{"GET /docs/users/7", 200, "index.html", "Vary: Accept, Sec-Fetch-Dest"},
			answer{"GET /docs/users/7|Sec-Fetch-Dest: empty", 200, "index.html", ""},
			answer{"GET /docs/repo/main.js|Sec-Fetch-Dest: document", 200, "index.html", ""},
			answer{"GET /docs/repo/main.js|Accept: text/html,*/*", 200, "index.html", ""},
			answer{"GET /docs/assets/app-1a2b3c4d.js|Accept: */*", 404, "", "Cache-Control: "},
			answer{"GET /docs/assets/app-1a2b3c4d.js|Sec-Fetch-Dest: document", 200, "index.html", "Cache-Control: "},
			answer{"GET /docs/chunk|Sec-Fetch-Dest: script", 404, "", ""},
		)
	}
}

func TestOnlyHashedFilesAreCachedAndOutliveTheirRelease(t *testing.T) {
	hashed := strings.Fields(`assets/index-DiwrgTda.css assets/index-B_x3-k9Q.js assets/inter-BxK3a9Zq.woff2
		static/js/main.3f2a1b9c.chunk.js
		chunk-ABCDEFGH.js main-5XQ2ABCD.js _next/static/x/_buildManifest.js _app/immutable/start.js _nuxt/entry.js
		main.0123456789abcdef.js`)
	content := strings.Fields("assets/logo-BxK3a9Zq.svg assets/index-BxK3a9Zq.js.map scan-3f2a1b9c.pdf")
	plain := strings.Fields(`app.js report-20240101.pdf report-20240101b.pdf photo-IMG_1234.jpg icon-512x512.png Inter-SemiBold.woff2
		jquery-3.7.1.min.js page-1a2b3c4d.html _nuxt/builds/latest.json my-Logo2024.png assets/site.css
		assets/salary-overview.pdf`)
	perhaps := strings.Fields("assets/owl-Carousel.js assets/app-abcdefgh.js assets/Inter-SemiBold.woff2")
	old := imageOf(t, slices.Concat(hashed, content, plain, perhaps, []string{"assets/index-DiwrgTda.css.br"})...)
	before, err := New(old, "")
	if err != nil {
		t.Fatal(err)
	}
	after, err := New(imageOf(t, "index.html"), "", imageOf(t, "other.html"), old)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range hashed {
		wantAnswers(t, after, answer{"GET /docs/" + name, 200, name, "Cache-Control: " + cacheForever})
	}
	for _, name := range content {
		wantAnswers(t, before, answer{"GET /docs/" + name, 200, name, "Cache-Control: " + cacheForever})
		wantAnswers(t, after, answer{"GET /docs/" + name, 404, "", ""})
	}
	for _, name := range perhaps {
		wantAnswers(t, after, answer{"GET /docs/" + name, 200, name, "Cache-Control: "})
	}
	for _, name := range plain {
		wantAnswers(t, before, answer{"GET /docs/" + name, 200, name, "Cache-Control: "})
		wantAnswers(t, after, answer{"GET /docs/" + name, 404, "", ""})
	}
	wantAnswers(t, after, answer{"GET /docs/assets/index-DiwrgTda.css|Accept-Encoding: br", 200, "", "Content-Encoding: br"})
}

const redirects = "\ufeff# moved pages\r\n" + `/old /new
/temporary   https://other.test/x#top  302 # a comment
/blog/:year/:slug /posts/:slug?year=:year 308
/news/* /blog/:splat
/store id=:id /products/:id
/kept /elsewhere
/forced /elsewhere 301!
/slash /slash/ 301
/de/* /de/missing.html 404
/app/* /app.html 200
/go/* /:splat
/caf%C3%A9 /cafe
https://www.test/docs/* https://example.test/:splat 301!
`

func TestRedirects(t *testing.T) {
	s := siteOf(t, "", "_redirects="+redirects, "kept.html", "forced.html", "de/missing.html", "app.html", "app/real.js")
	wantAnswers(t, s,
		answer{"GET /docs/old/?a=1", 301, "", "Location: /docs/new?a=1"},
		answer{"GET /docs/older", 404, "", ""},
		answer{"GET /docs/temporary?a=1", 302, "", "Location: https://other.test/x?a=1#top"},
		answer{"POST /docs/blog/2026/a%20b%26c", 308, "", "Location: /docs/posts/a%20b%26c?year=2026"},
		answer{"GET /docs/news/a/b/", 301, "", "Location: /docs/blog/a/b/"},
		answer{"GET /docs/news", 301, "", "Location: /docs/blog/"},
		answer{"GET /docs/newsletter", 404, "", ""},
		answer{"GET /docs/store?id=7&x=1", 301, "", "Location: /docs/products/7"},
		answer{"GET /docs/store", 404, "", ""},
		answer{"GET /docs/kept", 200, "kept.html", ""},
		answer{"GET /docs/forced", 301, "", "Location: /docs/elsewhere"},
		answer{"GET /docs/slash", 301, "", "Location: /docs/slash/"},
		answer{"GET /docs/slash/", 404, "", ""},
		answer{"GET /docs/de/none", 404, "de/missing.html", ""},
		answer{"GET /docs/app/users/7", 200, "app.html", ""},
		answer{"GET /docs/app/real.js", 200, "app/real.js", ""},
		answer{"GET /docs/go/%5Cevil.test", 301, "", "Location: /docs/%5Cevil.test"},
		answer{"GET /docs/cafe%CC%81", 301, "", "Location: /docs/cafe"},
		answer{"GET https://WWW.test:8443/docs/kept", 301, "", "Location: https://example.test/kept"},
		answer{"GET /docs/_redirects", 404, "", ""},
	)
	if got := s.Review(); len(got) != 1 || !strings.Contains(got[0], "/kept has no effect") {
		t.Errorf("the review is %q", got)
	}
}

const headers = `/assets/*
  Cache-Control: max-age=60
  X-Robots-Tag: noindex
/*
  X-Frame-Options: DENY
  X-Robots-Tag: nosnippet
  Cache-Control: no-cache
  Basic-Auth: kim:hunter2
/embed/:name
  ! X-Frame-Options
  X-Name: is :name
/game.wasm.br
  Content-Encoding: br
  Content-Type: application/wasm
`

// A site with a thousand rules took seconds of CPU time for a request of 60 kB.
func TestLongRequestsAreNotReadAgainForEachRule(t *testing.T) {
	longest := "/" + strings.Repeat("a", maxPath-1)
	one, many := siteOf(t, "", "_redirects=/old id=1 /"), siteOf(t, "", "_redirects="+strings.Repeat("/old id=1 /\n", 100))
	wantAnswers(t, one, answer{request: "GET " + longest, status: 404}, answer{request: "GET " + longest + "a", status: 414})
	allocations := func(s *Site) float64 {
		return testing.AllocsPerRun(1, func() { ask(t, s, "GET /old?"+strings.Repeat("name=%41&", 1000)) })
	}
	if few, more := allocations(one), allocations(many); more > 2*few {
		t.Errorf("a long query takes %v allocations for one rule, and %v for a hundred", few, more)
	}
}

func TestHeaders(t *testing.T) {
	s := siteOf(t, "", "_headers="+headers, "index.html", "404.html", "assets/a-1a2b3c4d.js", "embed/one.html", "game.wasm.br")
	wantAnswers(t, s,
		answer{"GET /docs/", 200, "", "X-Frame-Options: DENY"},
		answer{"GET /docs/", 200, "", "Basic-Auth: "},
		answer{"GET /docs/assets/a-1a2b3c4d.js", 200, "", "Cache-Control: max-age=60"},
		answer{"GET /docs/assets/a-1a2b3c4d.js", 200, "", "X-Robots-Tag: noindex, nosnippet"},
		answer{"GET /docs/assets/none.js", 404, "", "Cache-Control: "},
		answer{"GET /docs/embed/one", 200, "", "X-Frame-Options: "},
		answer{"GET /docs/embed/one", 200, "", "X-Name: is one"},
		answer{"GET /docs/game.wasm.br", 200, "", "Content-Encoding: br"},
		answer{"GET /docs/game.wasm.br", 200, "", "Content-Length: 12"},
		answer{"GET /docs/game.wasm.br", 200, "", "Content-Type: application/wasm"},
		answer{"GET /docs/_headers", 404, "404.html", ""},
	)
	if got := strings.Join(s.Unsupported(), "\n"); !strings.HasPrefix(got, "_headers:8: ") || strings.ContainsAny(got, "\n2") {
		t.Errorf("the review is %q", got)
	}
}

func TestReviewNamesWhatWillNotWork(t *testing.T) {
	for file, want := range map[string]string{
		"_redirects=/a /b 302 Country=de":         "_redirects:1: conditions",
		"_redirects=\n/api/* https://a.test/ 200": "_redirects:2: a site can't pass requests on",
		"_redirects=/a /b 299":                    "the status must be",
		"_redirects=/a":                           "the target must be",
		"_redirects=/* /none.html 200":            "there is no such file",
		"_headers=X-A: b":                         "needs a line with a path",
		"_headers=/*\n Content-Length: 1":         "only the node can set",
		"font.woff?v":                             "browsers can't ask for",
		"app.js.gz":                               "app.js is missing",
		"_redirects=/a/* 200! Role=admin":         "the condition Role can't protect",
	} {
		s := siteOf(t, "", file)
		if got := slices.Concat(s.Unsupported(), s.Review()); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("%q: the review is %q, want %q", file, got, want)
		}
	}
}

// A rule whose target is a path never sends a client to another host.
func FuzzRedirectRules(f *testing.F) {
	f.Add("/go/* /:splat", "/go//evil.test", "")
	f.Add("/go to=:to /:to 302", "/go", "to=/\\evil.test")
	f.Fuzz(func(t *testing.T, line, path, query string) {
		words := strings.Fields(strings.ToValidUTF8(line, ""))
		if len(words) == 0 {
			return
		}
		rule, err := parseRedirect(words)
		if err != nil || !rule.isRedirect() || absoluteURL.MatchString(rule.to) || strings.HasPrefix(rule.to, "//") {
			return
		}
		q := newRequest(&http.Request{URL: &url.URL{Path: path, RawQuery: query}})
		if found, target := (&Site{redirects: []redirectRule{rule}}).redirectFor(q, false); found != nil &&
			(strings.HasPrefix(target, "//") || strings.HasPrefix(target, `/\`) && !strings.Contains(line, `\`)) {
			t.Errorf("the target is %q", target)
		}
	})
}
