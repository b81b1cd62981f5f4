package links

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/clock/clocktest"
	"github.com/wasmatrix/wasmatrix/store/blob/memory"
	"github.com/wasmatrix/wasmatrix/store/blob/stream"
)

// app is an instance with the blobs of its provider.
type app struct {
	*Links
	capability.Observer

	tb      testing.TB
	blobs   memory.Blobs
	session *capability.Session
}

func newApp(tb testing.TB) *app {
	tb.Helper()
	a := &app{Links: withKey("key"), tb: tb}
	a.session = capability.NewSession(capability.Caller{Name: "app"}, nil, a, a)
	a.grant(capability.BlobRead, capability.BlobWrite)
	return a
}

func withKey(key string) *Links {
	return New(nil, func(context.Context) ([]byte, error) { return []byte(key), nil })
}

func (a *app) Find(capability.Call) (any, error) { return &a.blobs, nil }

func (*app) Calling(ctx context.Context, _, _ string) context.Context { return ctx }

func (*app) Called(context.Context, string, string, string, capability.Status, time.Duration) {}

func (*app) Denied(capability.Caller, string, string, *capability.Error) {}

func (a *app) grant(permissions ...string) {
	a.session.SetGrants([]*capability.Grant{{CapabilityId: "blob", ProviderType: capability.TypeBlob, Permissions: permissions}})
}

func named(key string) stream.Name { return stream.Name{CapabilityID: "blob", Key: key} }

func (a *app) put(key, contentType, content string) (etag string) {
	a.tb.Helper()
	info, err := a.blobs.Put(a.tb.Context(), "app", key, strings.NewReader(content), capability.PutOptions{ContentType: contentType})
	if err != nil {
		a.tb.Fatal(err)
	}
	return `"` + info.ETag + `"`
}

func (a *app) has(key string) bool {
	_, err := a.blobs.Head(a.tb.Context(), "app", key)
	return err == nil
}

func (a *app) reference(key string) string {
	a.tb.Helper()
	reference, err := a.Reference(a.tb.Context(), a.session, named(key))
	if err != nil {
		a.tb.Fatal(err)
	}
	return reference
}

func (a *app) sign(u URL) string {
	a.tb.Helper()
	signed, err := a.Sign(a.tb.Context(), a.session, u)
	if err != nil {
		a.tb.Fatal(err)
	}
	return signed
}

// request returns a request with alternating names and values in its header.
func request(method, target string, body io.Reader, header ...string) *http.Request {
	r := httptest.NewRequest(method, target, body)
	for ; len(header) > 0; header = header[2:] {
		r.Header.Set(header[0], header[1])
	}
	return r
}

// send sends a response that a guest has prepared. The status is 502 if the node must answer.
func (a *app) send(r *http.Request, status int, header ...string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	for ; len(header) > 0; header = header[2:] {
		w.Header().Add(header[0], header[1])
	}
	if responded, _ := a.Send(w, r, a.session, status); !responded {
		w.Code = http.StatusBadGateway
	}
	if w.Header()[Header] != nil {
		a.tb.Error("the client gets the token")
	}
	return w
}

func (a *app) want(status int, r *http.Request) *httptest.ResponseRecorder {
	a.tb.Helper()
	w := httptest.NewRecorder()
	if err := a.Serve(w, r, a.session); !IsSigned(r) || w.Code != status {
		a.tb.Errorf("%s %.40s: status %d (%s, %v), want %d", r.Method, r.URL, w.Code, w.Body, err, status)
	}
	return w
}

func TestNamedBlobsAnswerRangesAndConditions(t *testing.T) {
	a := newApp(t)
	const key = "a b/c+d&e=%ü"
	etag := a.put(key, "image/png", "0123456789")
	for name, c := range map[string]struct {
		method, header, value string
		guests, status        int
		body                  string
	}{
		"whole":          {"GET", "Accept", "*/*", 200, 200, "0123456789"},
		"head":           {"HEAD", "Accept", "*/*", 200, 200, ""},
		"range":          {"GET", "Range", "bytes=2-4", 200, 206, "234"},
		"several ranges": {"GET", "Range", "bytes=0-0,2-2", 200, 200, "0123456789"},
		"unchanged":      {"GET", "If-None-Match", etag, 200, 304, ""},
		"changed":        {"GET", "If-Match", `"other"`, 200, 412, ""},
		"after a post":   {"POST", "If-Match", `"other"`, 200, 200, "0123456789"},
		"error page":     {"GET", "Range", "bytes=2-4", 404, 404, "0123456789"},
	} {
		w := a.send(request(c.method, "/", nil, c.header, c.value), c.guests,
			Header, a.reference(key), "Content-Length", "0", "Content-Encoding", "gzip", "Cache-Control", "max-age=60")
		h := w.Header()
		if w.Code != c.status || w.Body.String() != c.body || h.Get("Content-Encoding") != "" || h.Get("Content-Length") == "0" ||
			h.Get("Cache-Control") != "max-age=60" {
			t.Errorf("%s: %d %q %v", name, w.Code, w.Body, h)
		}
	}
	w := a.send(request("GET", "/", nil), 200, Header, a.reference("none"), "Cache-Control", "immutable")
	if w.Code != http.StatusNotFound || w.Header().Get("Cache-Control") != "no-store" {
		t.Errorf("a missing blob: %d %v", w.Code, w.Header())
	}
}

func TestOnlyTheGuestsOfAnInstanceNameItsBlobs(t *testing.T) {
	a := newApp(t)
	a.grant(capability.BlobRead, "blob:bucket:other")
	a.put("secret", "", "content")
	a.put("secret&bucket=other", "", "of this bucket")
	for value, want := range map[string]int{
		"token=" + a.Token() + "&key=secret":              200,
		"token=" + a.Token() + "&key=secret&bucket=other": 200,
		"token=" + a.Token() + "&bucket=third&key=secret": 502,
		"token=&key=secret":                               502,
		"key=secret":                                      502,
		newApp(t).reference("secret"):                     502,
	} {
		if w := a.send(request("GET", "/", nil), 200, Header, value); w.Code != want || want != 200 && w.Body.Len() > 0 {
			t.Errorf("%s: %d %s", value, w.Code, w.Body)
		}
	}
	reference := a.reference("secret")
	a.grant(capability.BlobWrite)
	if w := a.send(request("GET", "/", nil), 200, Header, reference); w.Code != http.StatusBadGateway {
		t.Errorf("without blob:read: %d %s", w.Code, w.Body)
	}
}

func TestUploadsDoNotRunAsPages(t *testing.T) {
	a := newApp(t)
	for stored, passive := range map[string]bool{
		"image/png": true, "Video/MP4": true, "text/plain; charset=utf-8": true, "application/pdf": true,
		"": false, "text/html": false, "image/svg+xml": false, "application/xhtml+xml": false, "image/png, text/html": false,
		"multipart/x-mixed-replace; boundary=x": false,
	} {
		a.put("upload", stored, "<html><script>alert(1)</script>")
		h := a.send(request("GET", "/", nil), 200, Header, a.reference("upload")).Header()
		confined := h.Get("Content-Security-Policy") == "sandbox" && h.Get("Content-Disposition") == "attachment"
		if confined == passive || h.Get("X-Content-Type-Options") != "nosniff" ||
			stored == "" && h.Get("Content-Type") != capability.DefaultContentType {
			t.Errorf("%q: %v", stored, h)
		}
	}
	h := a.send(request("GET", "/", nil), 200, Header, a.reference("upload"), "Content-Type", "text/html").Header()
	if h.Get("Content-Type") != "text/html" || h["Content-Security-Policy"] != nil || h["Content-Disposition"] != nil {
		t.Errorf("with the guest's own type: %v", h)
	}
}

func TestSignedURLsAllowOnlyWhatWasSigned(t *testing.T) {
	a := newApp(t)
	const key, png = `photos/my "cat" <1>?.png`, "image/png"
	up := a.sign(URL{Name: named(key), Method: "put", Route: "/shop", ContentType: png, MaxSize: 5, IfAbsent: true})
	if !strings.HasPrefix(up, "/shop/_blob/my%20%22cat%22%20%3C1%3E%3F.png?") {
		t.Errorf("the URL is %s", up)
	}
	upload := func(target string, body io.Reader) *http.Request {
		return request("PUT", target, body, "Content-Type", png)
	}
	a.want(405, request("GET", up, nil))
	a.want(415, request("PUT", up, strings.NewReader("12345"), "Content-Type", "text/html"))
	a.want(413, upload(up, strings.NewReader("123456")))
	a.want(413, upload(up, io.MultiReader(strings.NewReader("123456")))) // of unknown length
	a.want(403, upload(strings.Replace(up, "/_blob/", "/", 1), nil))
	a.want(403, upload(strings.Replace(up, parameter+"e", parameter+"f", 1), nil))
	a.want(403, upload(up[:len(up)-1], nil))
	if a.has(key) {
		t.Fatal("a refused upload was stored")
	}
	etag := a.want(201, upload(up, strings.NewReader("12345"))).Header().Get("Etag")
	a.want(412, upload(up, strings.NewReader("54321")))

	down := a.sign(URL{Name: named(key), Method: "GET"})
	if w := a.want(200, request("GET", down+"&v=2", nil)); w.Body.String() != "12345" || w.Header().Get("Content-Type") != png {
		t.Errorf("%s %v", w.Body, w.Header())
	}
	a.want(304, request("HEAD", down, nil, "If-None-Match", etag))
	a.want(405, upload(down, strings.NewReader("54321")))
	a.Links = withKey("of another app")
	a.want(403, request("GET", down, nil))
	if logged := Redact(down); strings.Contains(logged, down[len(down)-20:]) {
		t.Errorf("the log has %s", logged)
	}
}

func TestSignedURLsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApp(t)
		a.put("cat", "", "meow")
		down := a.sign(URL{Name: named("cat"), Method: "GET", Expires: time.Hour})
		<-time.After(time.Hour)
		a.want(200, request("GET", down, nil))
		<-time.After(time.Second)
		a.want(403, request("GET", down, nil))
	})
}

func TestSigningChecksGrantsAndArguments(t *testing.T) {
	a := newApp(t)
	a.grant(capability.BlobRead)
	other := stream.Name{CapabilityID: "blob", Bucket: "other", Key: "k"}
	for want, u := range map[string]URL{
		"blob:write":        {Name: named("k"), Method: "PUT"},
		"blob:bucket:other": {Name: other, Method: "GET"},
		"GET or PUT":        {Name: named("k"), Method: "DELETE"},
		"7 days":            {Name: named("k"), Method: "GET", Expires: 8 * 24 * time.Hour},
		"only an upload":    {Name: named("k"), Method: "GET", MaxSize: 1},
		"without a host":    {Name: named("k"), Method: "GET", Route: "example.com/"},
		"image/png":         {Name: named("k"), Method: "GET", ContentType: "image/*"},
	} {
		if _, err := a.Sign(t.Context(), a.session, u); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want an error with %q", u, err, want)
		}
	}
}

// revoking takes the grants away when a body is read or written.
type revoking struct {
	*httptest.ResponseRecorder

	app *app
}

func (r revoking) Read([]byte) (int, error) {
	r.app.grant(capability.BlobDelete)
	return 0, io.EOF
}

func (r revoking) Write(p []byte) (int, error) {
	r.app.grant(capability.BlobDelete)
	return r.ResponseRecorder.Write(p)
}

func TestRevokingEndsURLsAndTransfers(t *testing.T) {
	a := newApp(t)
	a.put("large", "", strings.Repeat("x", 3*copied))
	up, down := a.sign(URL{Name: named("new"), Method: "PUT"}), a.sign(URL{Name: named("large"), Method: "GET"})
	w := revoking{httptest.NewRecorder(), a}
	if err := a.Serve(w, request("GET", down, nil), a.session); !errors.Is(err, ErrIncomplete) || w.Body.Len() != copied {
		t.Errorf("%d bytes, %v", w.Body.Len(), err)
	}
	a.want(403, request("GET", down, nil))
	a.grant(capability.BlobWrite)
	if a.want(403, request("PUT", up, io.MultiReader(strings.NewReader("begun"), w))); a.has("new") {
		t.Error("the upload was stored")
	}
}

// FuzzLinks checks that made-up URLs and references reach no blob, and that those of any key do.
func FuzzLinks(f *testing.F) {
	for _, seed := range []string{"cat", "..", "/", "a/./b//", "%zz", "token=&key=cat", "e30.", `\x`, "#?"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		a := newApp(t)
		a.put(text, "", "content")
		forged := request("GET", "/", nil)
		forged.URL = &url.URL{Path: "/_blob/" + text, RawQuery: parameter + text}
		a.want(403, forged)
		if w := a.send(request("GET", "/", nil), 200, Header, text); w.Code != http.StatusBadGateway {
			t.Errorf("status %d", w.Code)
		}
		if capability.ValidateKey(text) != nil {
			return
		}
		a.want(200, request("GET", a.sign(URL{Name: named(text), Method: "GET"}), nil))
		if w := a.send(request("GET", "/", nil), 200, Header, a.reference(text)); w.Body.String() != "content" {
			t.Errorf("%d %s", w.Code, w.Body)
		}
	})
}

func TestReferenceNeedsThePermissionToReadAndMustBeTheOnlyOne(t *testing.T) {
	a := newApp(t)
	a.put("a", "text/plain", "secret")
	w := a.send(request(http.MethodGet, "/", nil), http.StatusOK, Header, a.reference("a"), Header, "of a proxied server")
	if w.Code != http.StatusBadGateway {
		t.Errorf("a response with two references has status %d", w.Code)
	}
	a.grant(capability.BlobWrite)
	if reference, err := a.Reference(t.Context(), a.session, named("a")); err == nil {
		t.Errorf("a guest that may only write has got %s", reference)
	}
}

func TestSlowClockServesNoExpiredURL(t *testing.T) {
	a := newApp(t)
	a.put("cat", "", "meow")
	down := a.sign(URL{Name: named("cat"), Method: "GET", Expires: time.Hour})
	a.clock = clocktest.Ahead(-2 * time.Hour)
	a.want(403, request("GET", down, nil))
}
