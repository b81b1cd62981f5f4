//go:build all

package stories

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// albumServer writes files of a size until that fails, and answers how many complete ones it has.
const albumServer = `const fs = require('node:fs'), db = new (require('node:sqlite').DatabaseSync)('/data/app.db');
db.exec('CREATE TABLE IF NOT EXISTS visits (at)');
require('node:http').createServer((req, res) => {
  const [, verb, size] = req.url.split('/'), dir = '/data/' + size, content = (n) => Buffer.alloc(+size, n + ',');
  let n = 0;
  try {
    if (verb === 'row') db.exec('INSERT INTO visits VALUES (1)');
    if (verb === 'rm') fs.rmSync(dir, { recursive: true });
    if (verb === 'fill') for (fs.mkdirSync(dir, { recursive: true }); ; n++) fs.writeFileSync(dir + '/' + n, content(n));
    if (verb === 'count') while (fs.existsSync(dir + '/' + n) && fs.readFileSync(dir + '/' + n).equals(content(n))) n++;
    if (verb === 'churn') setInterval(() => fs.writeFileSync('/data/busy', content(n++)), 20).unref();
    res.end(n + ' ok');
  } catch (e) { res.end(n + ' ' + e.code); }
}).listen(8080);`

func (p project) deploysAlbum(size string) {
	p.has("main.js", albumServer, "wasmatrix.yaml", `app: album
components: {web: {module: main.js, process: true, http: /, capability: {sql: [sql:read, sql:write]},
  volume: /data, volume-size: `+size+`}}`)
	p.types("wasmatrix deploy", 0, "")
	serves(p.t, p.node, "/row", "200 0 ok")
}

// The quotas of the providers refused files that the volume had accepted, and a restart lost them.
func TestVolumeSizeIsTheOnlyQuota(t *testing.T) {
	p := newProject(t)
	answers := func(path, want string) {
		t.Helper()
		must(t, contains(answer(http.Get(ingress(p.node)+path)), "200 "+want))
	}
	p.deploysAlbum("6MiB")
	p.types("wasmatrix provider update sql --set quota=1MiB && wasmatrix provider update blob --set quota=2MiB", 0, "")
	answers("/fill/1000000", "6 ENOSPC")
	answers("/row", "0 ok")
	token := strings.TrimSpace(p.types("wasmatrix token create -q --app album", 0, ".+"))
	as := "export WASMATRIX_TOKEN=" + token + " WASMATRIX_ADDR=" + p.node.RPC() + "; wasmatrix "
	p.types(as+"volume get album.web 1000000/0 large && wasmatrix volume rm album.web 1000000/6", 0, "deleted")
	p.types(as+"blob put album a large && wasmatrix blob ls", 0, `album.web.volume +blob +6 .* -`)
	serves(t, p.node, "/rm/1000000", "200 0 ok")
	p.types(as+"volume put album.web large 1000000/0", 0, "copied 1 file")
	serves(t, p.node, "/count/1000000", "200 1 ok")
	p.types("wasmatrix ps", 0, `album.web .* running +0 [^\x60]*$`) // the pause is neither a restart nor an error
	answers("/rm/1000000", "0 ok")

	answers("/fill/20000", "314 ENOSPC")
	answers("/churn/1000", "0 ok")
	answers("/row", "0 ok")
	p.types(as+"volume get album.web /data out && wasmatrix volume put --yes album.web out/app.db /data", 0, "copied 1 file")
	serves(t, p.node, "/count/20000", "200 314 ok")
	p.types("wasmatrix app clone album copy && wasmatrix sql copy.web.volume 'SELECT sum(size = 20000) FROM files'", 0, "314")
}

func TestVolumeOnAFullDiskKeepsWhatItAccepted(t *testing.T) {
	t.Parallel()
	disk, err := rig.NewVolume(t, filepath.Join(t.TempDir(), "disk"), 600<<20)
	if err != nil {
		t.Skip(err)
	}
	c := product.New(t)
	p := project{t, c.NodeOn("n1", rig.Host{DataDir: disk.Path()}), t.TempDir()}
	p.node.Start()
	c.WaitFormed(1)
	p.deploysAlbum("10GiB")
	disk.Leave(136 << 20) // blobs leave 128 MiB
	p.types("wasmatrix update --env RUN=2 album.web", 0, "")
	accepted := map[string]string{}
	for _, size := range []string{"1000000", "30000"} {
		got := answer(http.Get(ingress(p.node) + "/fill/" + size))
		must(t, contains(got, " ENOSPC"))
		accepted[size] = strings.Replace(got, "ENOSPC", "ok", 1)
	}
	t.Log(accepted)
	serves(t, p.node, "/row", "200 0 ok")
	p.types("wasmatrix update --env RUN=3 album.web", 0, "")
	for size, want := range accepted {
		serves(t, p.node, "/count/"+size, want)
	}

	disk.Leave(56 << 20) // within the reserve
	serves(t, p.node, "/rm/1000000", "200 0 ok")
	serves(t, p.node, "/rm/30000", "200 0 ok")
	rig.Wait(t, "the deletions to be stored", patience, func() error {
		return p.command("wasmatrix sql album.web.volume \"SELECT 'left=' || count(*) FROM files\" | grep left=0").Run()
	})
}

func TestResetOfACacheKeepsTheTablesOfAnotherComponent(t *testing.T) {
	p := newProject(t)
	const app = `app: shop
components:
  api: {module: api.js, http: /api, capability: {sql: [sql:read, sql:write]}}
  web: {module: web.js, http: /, capability: {sql: [sql:read, sql:write]}, process: true, volume: /data`
	p.has("wasmatrix.yaml", app+"}", "api.js", "export default { fetch: () => new Response() };", "web.js", `
import fs from 'node:fs'; import http from 'node:http'; import { DatabaseSync } from 'node:sqlite';
http.createServer((req, res) => {
  fs.rmSync('/data/cache.db', { force: true });
  const db = new DatabaseSync('/data/cache.db');
  db.exec('CREATE TABLE cache (k)');
  db.close();
  res.end('reset');
}).listen(8080);`)
	p.types("wasmatrix deploy", 0, "name the shared file")
	serves(t, p.node, "/", "200 reset")
	p.types("wasmatrix sql shop 'CREATE TABLE orders AS SELECT 42'", 0, "")
	serves(t, p.node, "/", "200 reset")
	p.types("wasmatrix sql shop 'SELECT * FROM orders'", 0, "42")

	p.has("wasmatrix.yaml", app+", database: /data/cache.db}")
	p.types("wasmatrix deploy", 0, "")
	serves(t, p.node, "/", "200 reset")
	p.types("wasmatrix sql shop 'SELECT * FROM cache; SELECT * FROM orders'", 1, "no such table: orders")

	p.has("wasmatrix.yaml", app+", database: /data/app.db}")
	p.types("wasmatrix deploy", 1, "has no effect, because /data/cache.db is the database shop")
}
