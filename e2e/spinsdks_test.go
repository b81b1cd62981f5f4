//go:build all

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Each app stores the path of a request as a key and as a row. All use the label default, and each
// must see only its own data, through every node.
//
//test:large
func TestLargeAppsOfSpinsSDKs(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("building takes minutes; run `make large`")
	}
	targets := exec.CommandContext(t.Context(), "rustup", "target", "add", "wasm32-wasip1", "wasm32-wasip2")
	if out, err := targets.CombinedOutput(); err != nil {
		t.Fatalf("rustup: %v\n%s", err, out)
	}
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "news") }))
	defer upstream.Close()
	c := product.Form(t, 3)
	for _, app := range []string{"rust", "rust-wasip1", "rust-spin2", "javascript", "python"} {
		t.Run(app, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.CopyFS(dir, os.DirFS(filepath.Join("testdata", "spin-sdks", app))); err != nil {
				t.Fatal(err)
			}
			if shared := os.Getenv("CARGO_TARGET_DIR"); shared != "" { // spin.toml expects the module in target
				if err := os.Symlink(shared, filepath.Join(dir, "target")); err != nil {
					t.Fatal(err)
				}
			}
			deploy := c.Any().Command(t.Context(), "deploy", "--build", "--set", "upstream="+upstream.URL)
			deploy.Dir = dir
			if out, err := deploy.CombinedOutput(); err != nil {
				t.Fatalf("deploy: %v\n%s", err, out)
			}
			var keys []string
			for _, n := range c.Nodes() {
				keys = append(keys, fmt.Sprint("/", len(keys)))
				want := fmt.Sprintf("Hello! keys=%s rows=%d fetched=news", strings.Join(keys, ","), len(keys))
				r := request(t, http.MethodGet, "/"+app+keys[len(keys)-1], nil)
				r.Header.Set("Spin-Path-Info", "/forged")
				if _, got := exchange(t, n, r); got != want {
					t.Errorf("through %s: got %q, want %q", n.Name, got, want)
				}
			}
		})
	}
}
