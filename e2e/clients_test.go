//go:build all

package e2e

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/browser"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// site runs a guest for all paths on one node of two, so that the other one has to forward.
func site(t *testing.T) *rig.Cluster {
	t.Helper()
	c := product.Form(t, 2)
	c.Any().Run("--name", "site", "--http", "/", guest.C(t, filepath.Join("testdata", "site.c"), "-mexec-model=reactor"))
	return c
}

// fetches is what a client does with fetch: a long body, a stream, a redirect, and many requests at
// once. It runs in any JavaScript engine.
const fetches = `async (site) => {
	const long = "0123456789".repeat(50_000);
	const text = async (path, options) => (await fetch(site + path, options)).text();
	const many = await Promise.all(Array.from({length: 100}, (_, n) => text("echo", {method: "POST", body: "n" + n})));
	return [
		await text("echo", {method: "POST", body: long}) === long,
		many.find((body, n) => body !== "n" + n) ?? true,
		await text("events"),
		(await text("moved", {method: "POST", body: "form"})).split(" ", 2).join(" "),
		(await fetch(site + "count", {method: "HEAD"})).headers.get("content-type"),
	].join("|");
}`

const fetched = "true|true|data: 1\n\ndata: 2\n\ndata: 3\n\n|GET 1|text/plain"

func TestBrowsersUseGuests(t *testing.T) {
	t.Parallel()
	b := browser.Start(t)
	for _, n := range site(t).Nodes() {
		page := b.Open("http://"+n.IP+":8080/", 800, 600)
		if got := browser.Eval[string](page, "("+fetches+`)("/")`); got != fetched {
			t.Errorf("through %s: %q", n.Name, got)
		}
		if got := browser.Eval[string](page, `fetch("/count").then((r) => r.text())`); got != "GET 1 a=1; b=2" {
			t.Errorf("through %s, the guest gets the cookies %q", n.Name, got)
		}
		events := browser.Eval[string](page, `new Promise((done) => {
			const source = new EventSource("/events"), all = [];
			source.onmessage = (e) => { if (all.push(e.data) === 3) { source.close(); done(all.join()); } };
		})`)
		if events != "1,2,3" {
			t.Errorf("through %s, the events are %q", n.Name, events)
		}
	}
}

func TestNodeJSUsesGuests(t *testing.T) {
	t.Parallel()
	for _, n := range site(t).Nodes() {
		out, err := exec.CommandContext(t.Context(), "node", "--eval",
			"("+fetches+`)(process.argv[1]).then((all) => process.stdout.write(all))`, "http://"+n.IP+":8080/").CombinedOutput()
		if err != nil || string(out) != fetched {
			t.Errorf("through %s: %v, %q", n.Name, err, out)
		}
	}
}

func TestCurlUsesGuests(t *testing.T) {
	t.Parallel()
	long := filepath.Join(t.TempDir(), "long")
	if err := os.WriteFile(long, bytes.Repeat([]byte("x"), 300_000), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, n := range site(t).Nodes() {
		for flag, version := range map[string]string{
			"--http1.0": "1", "--http1.1": "1.1", "--http2": "1.1", "--http2-prior-knowledge": "2",
		} {
			for path, test := range map[string]struct{ args, want string }{
				"count":  {"--head", "200 0"},
				"events": {"", "200 27"},
				"moved":  {"--location --data form", "200 10"}, // GET 1 none
				// The server must ask for the body.
				"echo": {"--header Expect:100-continue --expect100-timeout 60 --data-binary @" + long, "200 300000"},
			} {
				if path == "echo" && version == "1" || path == "moved" && version == "2" {
					continue // HTTP/1.0 has no status 100, and some versions of curl can't follow redirects like this
				}
				args := append(strings.Fields(test.args), flag, "--silent", "--show-error", "--max-time", "30", "--output", "/dev/null",
					"--write-out", "%{http_version} %{http_code} %{size_download}", "http://"+n.IP+":8080/"+path)
				out, err := exec.CommandContext(t.Context(), "curl", args...).CombinedOutput()
				if want := version + " " + test.want; err != nil || string(out) != want {
					t.Errorf("curl %s through %s: %v, %q, want %q", strings.Join(args, " "), n.Name, err, out, want)
				}
			}
		}
	}
}

// unknown hides the length of a body, so that it is sent in chunks.
type unknown struct{ io.Reader }

func TestTrailersPassInBothDirections(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2)
	c.Any().Run("--name", "echo", "--http", "/", guest.ComponentC(t, "../runtime/testdata/components/handler.c"))
	for _, n := range c.Nodes() {
		for major := 1; major <= 2; major++ {
			protocols := new(http.Protocols)
			protocols.SetHTTP1(major == 1)
			protocols.SetUnencryptedHTTP2(major == 2)
			transport := &http.Transport{Protocols: protocols}
			t.Cleanup(transport.CloseIdleConnections)
			for _, size := range []int{1, 500_000} {
				r := request(t, http.MethodPost, "http://"+n.IP+":8080/", unknown{strings.NewReader(strings.Repeat("x", size))})
				r.Trailer = http.Header{"X-Sum": {"1", "2"}}
				resp, err := transport.RoundTrip(r)
				if err != nil {
					t.Fatal(err)
				}
				body, err := io.ReadAll(resp.Body)
				_ = resp.Body.Close()
				if err != nil || len(body) != size || resp.ProtoMajor != major || !reflect.DeepEqual(resp.Trailer, r.Trailer) {
					t.Errorf("through %s, %s: %d of %d bytes, trailers %v, %v", n.Name, resp.Proto, len(body), size, resp.Trailer, err)
				}
			}
		}
	}
}

func TestGuestsAreReusedOnDemand(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2)
	program := guest.C(t, filepath.Join("testdata", "site.c"), "-mexec-model=reactor")
	answers := func() (all []string) {
		for n := range 4 {
			_, body := exchange(t, c.Nodes()[n%2], request(t, http.MethodGet, "/count", nil))
			all = append(all, body)
		}
		return all
	}
	c.Any().Run("--name", "site", "--http", "/", "--http-reuse", program)
	if got, want := answers(), []string{"GET 1 none", "GET 2 none", "GET 3 none", "GET 4 none"}; !slices.Equal(got, want) {
		t.Errorf("the reused guest answers %q, want %q", got, want)
	}
	if r := c.Any().CLI("update", "--http-reuse=false", "site", program); r.Code != 0 {
		t.Fatalf("%+v", r)
	}
	if got := answers(); slices.ContainsFunc(got, func(s string) bool { return s != "GET 1 none" }) {
		t.Errorf("new guests answer %q", got)
	}
	for want, args := range map[string][]string{
		"run it without --http-reuse": {"--http", "/cgi", guest.C(t, filepath.Join("testdata", "cgi.c"))},
		"add a route":                 {program},
	} {
		if _, err := c.Any().TryRun(append([]string{"--name", "wrong", "--http-reuse"}, args...)...); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", args, err, want)
		}
	}
}
