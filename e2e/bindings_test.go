//go:build all

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// The scripts of package bindings, with the replicated providers. One node doesn't vote, so each of
// its calls goes to the other.
func TestBindingsOfAClusterAnswerAsMiniflareHas(t *testing.T) {
	t.Parallel()
	scripts, err := filepath.Abs("../runtime/js/bindings/testdata/compare")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "wasmatrix.yaml")
	app := fmt.Sprintf(`app: jobs
components:
  api:
    module: %[1]q
    http: /
    count: 2
    memory: 256MiB
    run-timeout: 5m
    capability:
      sql: [sql:read, sql:write]
      kv: [kv:read, kv:write, kv:delete]
      blob: [blob:read, blob:write, blob:delete]
      queue: [queue:send]
  consumer: {module: %[1]q, queue: jobs, backoff: 10ms, capability: {sql: [sql:read, sql:write]}}
`, filepath.Join(scripts, "app.js"))
	if err := os.WriteFile(file, []byte(app), 0o600); err != nil {
		t.Fatal(err)
	}
	c := product.WithJavaScript(t).Form(t, 2)
	c.Any().JSON(new(any), "deploy", "--timeout", "2m", file)
	for _, name := range []string{"d1", "kv", "r2", "cache", "queue", "received"} {
		want, err := os.ReadFile(filepath.Join(scripts, name+".golden"))
		if got := runScript(t, c.Get("n2"), name); err != nil || got != string(want) {
			t.Errorf("%s differs from its golden file (%v):\n%s", name, err, got)
		}
	}
}

func runScript(t *testing.T, n *rig.Node, name string) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.IP+":8080/"+name, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}
