package stories

import (
	"context"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// startedOnce is the end of a server that answers with a number which is new after each start.
const startedOnce = `
	const run = String(Math.random())
	require('http').createServer((q, r) => r.writeHead(q.url == '/up' ? +process.env.STATUS || 200 : 200).end(run)).listen(3000)`

// visit requests a page until the returned function is called. The test fails if an answer differs
// from the first one.
func (p project) visit() (stop func()) {
	want := answer(http.Get(ingress(p.node)))
	must(p.t, contains(want, "200 "))
	ctx, cancel := context.WithCancel(p.t.Context())
	var visitor sync.WaitGroup
	visitor.Go(func() {
		for more := true; more; {
			more = retry.Pause(ctx, 20*time.Millisecond)
			if got := answer(http.Get(ingress(p.node))); got != want {
				p.t.Errorf("a visitor got %q, want %q", got, want)
				return
			}
		}
	})
	p.t.Cleanup(visitor.Wait)
	return func() { cancel(); visitor.Wait() }
}

func TestBadDeployNeverReachesTheVisitors(t *testing.T) {
	p := newProject(t)
	const server = `
		if (process.env.KEY != 'right-key') throw new Error('the key is wrong')
		if (process.env.STATUS == 'late') setTimeout(() => { throw new Error('it has listened') }, 200)
		new (require('node:sqlite').DatabaseSync)('/data/shop.db').prepare('SELECT name FROM notes').all()`
	p.has("server.js", server+startedOnce, ".env", "KEY=right-key", "sql/1_notes.sql", "CREATE TABLE notes (name TEXT);",
		"wasmatrix.yaml", `
app: shop
migrations: sql
components:
  web:
    {module: server.js, process: true, volume: /data, http: /, http-check: /up,
     env: "STATUS=${STATUS:-200}", app-secrets: [KEY], capability: {sql: [sql:read, sql:write]}}`)
	p.types("wasmatrix deploy --env-file .env", 0, "Release 1")
	stop := p.visit()
	const tables = `wasmatrix sql shop "SELECT group_concat(name) FROM sqlite_schema WHERE name IN ('notes', 'tags')" -o json`

	p.types("STATUS=500 wasmatrix deploy", 1, "release 2 of shop failed its trial, and nothing has changed … status 500")
	p.types("STATUS=late wasmatrix deploy", 1, "it has listened … release 3 of shop failed its trial")
	p.has("typo.env", "KEY=wrong-key")
	p.types("wasmatrix deploy --env-file typo.env", 1, "the key is wrong … release 4 of shop failed its trial")

	p.has("sql/2_tags.sql", "CREATE TABLE tags (name TEXT);", "sql/3_typo.sql", "\nALTER TABLE nodes ADD tag;")
	p.types("wasmatrix deploy", 1, "migration sql/3_typo.sql:2 failed in the trial, and nothing has changed: no such table")
	p.has("sql/3_typo.sql", "DROP TABLE notes;")
	p.types("wasmatrix deploy", 1, "no such table: notes … the new version of shop failed its trial")
	p.types(tables, 0, `"notes"`)
	p.types("wasmatrix app releases shop", 0, "3 +failed … 2 +failed … 1 +succeeded")

	p.has("sql/3_typo.sql", "ALTER TABLE notes ADD tag;", "server.js", "console.log(2)"+server+startedOnce)
	p.types("wasmatrix deploy --plan --trial", 0, `trial of web: started in [0-9.]+ s; expect a pause … This would be release 5`)
	p.types(tables, 0, `"notes"`)
	stop()
	p.types("wasmatrix deploy", 0, "trial of web … migration 2_tags.sql … Release 5 of shop is running")
	p.types(tables, 0, `"notes,tags"`)
}
