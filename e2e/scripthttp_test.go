//go:build all

package e2e

import (
	"bufio"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// scriptApp returns an app file whose two components run testdata/scripthttp.js.
func scriptApp(t *testing.T) string {
	t.Helper()
	source, err := os.ReadFile(filepath.Join("testdata", "scripthttp.js"))
	if err != nil {
		t.Fatal(err)
	}
	const app = `app: calls
components:
  front: {module: app.js, http: /, capability: {http: ["http:component:*"]}}
  back: {module: app.js, http: back.test/}
`
	dir := t.TempDir()
	file := filepath.Join(dir, "wasmatrix.yaml")
	err = errors.Join(os.WriteFile(filepath.Join(dir, "app.js"), source, 0o600), os.WriteFile(file, []byte(app), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func TestScriptsStreamAndCallEachOther(t *testing.T) {
	t.Parallel()
	c := product.WithJavaScript(t).Form(t, 2)
	if err := c.Any().CLI("deploy", scriptApp(t)).Err(); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes() {
		s := socketTo(t, n, "/socket")
		s.expect("websocket")
		s.echoes("hello")
		if err := s.Close(4000, ""); err != nil {
			t.Errorf("close through %s: %v", n.Name, err)
		}
		for _, sent := range []string{"", "short", strings.Repeat("long", 100_000)} {
			resp, got := exchange(t, n, request(t, http.MethodPut, "/front", strings.NewReader(sent)))
			if seen := resp.Header.Get("X-Seen"); got != sent || !strings.HasPrefix(seen, "PUT https://inner.test/back?a=b 127.") {
				t.Errorf("%d bytes through %s return as %d (%.200q), and back has seen %q", len(sent), n.Name, len(got), got, seen)
			}
		}
	}
	n := c.Any()
	awaitOutput(t, n, "calls.front", "closed with 4000")
	if _, got := exchange(t, n, request(t, http.MethodGet, "/circle", nil)); !strings.Contains(got, "look for a circle") {
		t.Errorf("a component that calls itself answers %q", got)
	}
	for path, component := range map[string]string{"/events": "calls.front", "/relay": "calls.back"} {
		resp, err := http.DefaultClient.Do(request(t, http.MethodGet, "http://"+n.IP+":8080"+path, nil))
		if err != nil {
			t.Fatal(err)
		}
		if line, err := bufio.NewReader(resp.Body).ReadString('\n'); line != "data: 1\n" {
			t.Errorf("%s begins with %q, %v", path, line, err)
		}
		_ = resp.Body.Close()
		awaitOutput(t, n, component, "the stream is canceled")
	}
}
