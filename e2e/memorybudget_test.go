//go:build all

package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// The table of scrypt was not counted, so 80 logins took five times the node's limit.
func TestWorkOfTheHostCountsAsMemory(t *testing.T) {
	t.Parallel()
	n := product.WithJavaScript(t).Form(t, 1, "--max-memory", "64MiB").Any()
	n.Run("--name", "app", "--http", "/", "--memory", "64MiB", "--run-timeout", "3m", "--timeout", "2m",
		"--capability", "sql=sql:read,sql:write", newScriptProject(t).write("app.js", `import { scryptSync } from 'node:crypto';
const large = 'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 20000) SELECT ' +
  [1, 2, 3, 4].map((k) => 'length(group_concat(hex(zeroblob(50' + k + '))))') + ' FROM n';
const routes = {
  upload: async (request) => (await request.arrayBuffer()).byteLength,
  login: async () => scryptSync('password', 'salt', 8, { N: 16384, r: 31, maxmem: 1 << 27 }).length,
  query: (_, { DB }) => DB.prepare(large).raw(),
};
export default { fetch: async (r, env) => new Response(await routes[r.url.split('/')[3]](r, env).catch(String)) };`))
	rig.Wait(t, "an answer", time.Minute, func() error { return answerHas(n, "/upload", "200 0") })

	var all sync.WaitGroup
	upload := make([]byte, 8_000_000)
	for range 12 {
		all.Go(func() {
			resp, err := http.Post("http://"+n.Ingress()+"/upload", "", bytes.NewReader(upload))
			if err != nil {
				t.Error(err)
				return
			}
			defer resp.Body.Close()
			if body, err := io.ReadAll(resp.Body); string(body) != "8000000" {
				t.Errorf("an upload gets %s: %s, %v", resp.Status, body, err)
			}
		})
	}
	all.Wait()
	for path, want := range map[string]string{"/login": "for work don't fit", "/query": "for databases don't fit"} {
		all.Go(func() {
			if err := answerHas(n, path, want); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	for _, part := range []string{"guests", "work"} {
		rig.Wait(t, "no memory for "+part, time.Minute, func() error {
			held, err := n.Metric(`wasmatrix_memory_budget_bytes{part="` + part + `"}`)
			if err != nil {
				return err
			}
			return rig.Want("bytes", held, 0)
		})
	}
}

func TestLargestProcessEndsForASmallerApp(t *testing.T) {
	t.Parallel()
	n := product.WithJavaScript(t).Form(t, 1, "--max-memory", "192MiB").Any()
	source := newScriptProject(t).write("server.js", `import { createServer } from 'node:http';
const kept = [];
createServer((req, res) => res.end('kept ' + kept.push(new Uint8Array(req.url.split('?')[1] << 20)))).listen(process.env.PORT);`)
	for _, name := range []string{"large", "small"} {
		n.Run("--name", name, "--process", "--http", "/"+name, "--timeout", "2m", source)
		rig.Wait(t, "an answer", time.Minute, func() error { return answerHas(n, "/"+name, "200 kept") })
	}
	shows := func(want string, args ...string) {
		t.Helper()
		rig.Wait(t, want, time.Minute, func() error {
			if out := n.CLI(args...); !strings.Contains(out.Stdout+out.Stderr, want) {
				return fmt.Errorf("%v shows %s", args, out.Stdout+out.Stderr)
			}
			return nil
		})
	}
	if err := answerHas(n, "/large?150", "200 kept"); err != nil {
		t.Fatal(err)
	}
	shows(" MiB large, ", "status", "-o", "table")
	if err := answerHas(n, "/small?60", "200 kept"); err != nil {
		t.Fatal(err)
	}
	shows("large holds the most", "inspect", "large")
	rig.Wait(t, "a restart", time.Minute, func() error { return answerHas(n, "/large", "200 kept") })
}

// The stated memory equals the default, so the two releases differ only in their reservation.
func TestRollbackBringsAReservationBack(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	for _, settings := range []string{"memory: 64MiB", "memory: 32MiB", "count: 1"} {
		n.JSON(new(any), "deploy", appFile(t, "task: args: forever, "+settings))
	}
	n.JSON(new(any), "app", "rollback", "shop", "1")
	before := len(n.PS("-a"))
	n.JSON(new(any), "deploy", appFile(t, "task: args: forever, memory: 64MiB"))
	if len(n.PS("-a")) > before {
		t.Error("the file of the first release has replaced the instance that the rollback started")
	}
}
