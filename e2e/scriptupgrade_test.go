//go:build all

package e2e

import (
	"net/http"
	"strings"
	"testing"
)

// The old node is the only voter, so it has the databases and the keys. With such a leader,
// meta.changes of D1 was always 0.
func TestScriptsRunOnTheUpgradedNodesOfAnOlderCluster(t *testing.T) {
	t.Parallel()
	released, _ := buildReleased(t, releasedWithData)
	c := released.Form(t, 1, "--label", "version=old")
	old, upgraded := c.Any(), c.Node("upgraded")
	upgraded.Install(product.WithJavaScript(t))
	upgraded.Start("--join", old.IP, "--label", "version=new")
	c.WaitFormed(2)
	source := newScriptProject(t).write("app.js", `export default {
  async fetch(request, { DB, KV }) {
    const insert = DB.prepare('INSERT INTO words VALUES (?)');
    const undone = await DB.batch([insert.bind('lost'), insert.bind('lost')]).catch((error) => error.message);
    const [added, all] = await DB.batch([insert.bind('hello'), DB.prepare('SELECT word FROM words')]);
    await KV.put('large', 'x'.repeat(2 << 20), { metadata: 'kept' });
    const { value, metadata } = await KV.getWithMetadata('large');
    const { changes, last_row_id } = added.meta;
    return Response.json([undone.includes('UNIQUE'), changes, last_row_id, all.results, value.length, metadata]);
  },
};`)
	query(t, old, "app", "CREATE TABLE words (word UNIQUE)")
	r := upgraded.CLI("run", "--name", "app", "--http", "/", "--constraint", "version=old", source)
	if r.Code == 0 || !strings.Contains(r.Stderr, "wasmatrix.javascript") || !strings.Contains(r.Stderr, "upgrade the node") {
		t.Errorf("on the old node: %+v", r)
	}
	upgraded.Run("--name", "app", "--http", "/", "--constraint", "version=new", "--timeout", "3m",
		"--capability", "sql=sql:read,sql:write", "--capability", "kv=kv:read,kv:write", source)
	blobClient{t, old}.wantBody([]byte(`[true,1,1,[{"word":"hello"}],2097152,"kept"]`), http.StatusOK, "/")
}

// A module has the script's source, and each node makes its own snapshot with its own engine.
func TestScriptOfVersion06AnswersAlikeDuringTheUpgrade(t *testing.T) {
	t.Parallel()
	released, _ := buildReleased(t, releasedWithEarlyCommits)
	c := released.Form(t, 1, "--label", "version=old")
	old, upgraded := c.Any(), c.Node("upgraded")
	upgraded.Install(product.WithJavaScript(t))
	upgraded.Start("--join", old.IP, "--label", "version=new")
	c.WaitFormed(2)
	source := newScriptProject(t).write("app.js", `import { AsyncLocalStorage } from 'node:async_hooks';
const storage = new AsyncLocalStorage(), rows = JSON.parse('[{"name":"a<b","price":1.255}]');
export default {
  fetch: () => storage.run('kept', async () => {
    await null;
    const shown = rows.map((row) => ({ ...row, name: row.name.replace(/(<)/g, '&lt;'), price: row.price.toFixed(2) }));
    return Response.json([shown, RegExp.$1, storage.getStore()]);
  }),
};`)
	want := `[[{"name":"a&lt;b","price":"1.25"}],"<","kept"]`
	for _, version := range []string{"old", "new"} {
		old.Run("--name", version, "--http", "/"+version, "--constraint", "version="+version, "--timeout", "3m", source)
		waitHostServes(t, upgraded, old.IP, "/"+version, want)
	}
	old.Install(product.WithJavaScript(t))
	old.Kill()
	old.Restart()
	waitHostServes(t, old, old.IP, "/old", want)
}
