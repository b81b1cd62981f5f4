//go:build all

package stories

import "testing"

// visitServer adds a row for each request for /add.
const visitServer = `const db = new (require('node:sqlite').DatabaseSync)('app.db')
db.exec('CREATE TABLE IF NOT EXISTS visits (n)')
require('http').createServer((request, response) => {
	if (request.url == '/add') db.exec('INSERT INTO visits VALUES (1)')
	response.end('rows ' + db.prepare('SELECT count(*) n FROM visits').get().n)
}).listen(3000)`

const commitAll = "git init -q && git add . && git -c user.name=a -c user.email=a@example.com commit -qm "

func TestProjectDoesNotReplaceAnotherOneWithItsName(t *testing.T) {
	p := newProject(t)
	for _, dir := range []string{"clinic", "forum"} {
		p.has(dir+"/server/server.js", visitServer, dir+"/server/package.json", `{"scripts": {"start": "node server.js"}}`)
		p.types("wasmatrix init "+dir+"/server", 0, "for the app server")
	}
	p.types("wasmatrix deploy clinic/server", 0, "Release 1 of server")
	serves(t, p.node, "/add", "200 rows 1")
	advice := p.types("wasmatrix deploy forum/server", 1, `id: \w+`)
	p.types("wasmatrix deploy forum/server", 1, "clinic/server .id … forum/server .id … would replace it … Nothing was changed")
	p.types("wasmatrix deploy forum/server --preview 1", 1, "would get a copy of its data")
	p.types("wasmatrix sql --list | grep -c server-1", 1, "^0\n$")
	p.types("cp -r clinic/server elsewhere && wasmatrix deploy elsewhere", 0, "server runs like this already")

	p.types("wasmatrix app rm server && wasmatrix deploy forum/server", 1, "data that exists: database server … elsewhere")
	p.types(`sed -i 's/^id:.*/`+advice+`/' forum/server/wasmatrix.yaml && wasmatrix deploy forum/server`, 0, "Release 1")
	serves(t, p.node, "/", "200 rows 1")
}

func TestProjectWithoutIDIsKnownByItsRepository(t *testing.T) {
	p := newProject(t)
	for _, dir := range []string{"one", "two"} {
		p.has(dir+"/server/public/index.html", dir,
			dir+"/server/wasmatrix.yaml", "app: shop\ncomponents: {page: {static: public, http: /}}")
	}
	p.types("wasmatrix deploy one/server", 0, "Release 1")
	p.types("wasmatrix deploy two/server", 1, "would replace it")
	p.types("cd one && "+commitAll+"one && wasmatrix deploy server", 0, "^shop runs like this")
	p.types("cd two && "+commitAll+"two && wasmatrix deploy server", 1, "would replace it")
	p.types("git clone -q one clone && wasmatrix deploy clone/server", 0, "^shop runs like this")
	p.types("cd one && git remote add origin git@example.com:a/one.git && wasmatrix deploy server", 0, "^shop runs like this")
	p.types("cd two && git remote add origin https://example.com/a/one && wasmatrix deploy server", 0, "Release 2")
	p.types("cd two && git remote set-url origin https://example.com/a/two && wasmatrix deploy server", 1,
		"repository example.com/a/one/server; the repository example.com/a/two/server would replace it")
}

func TestNewAppTakesOnlyTheDataOfItsOwnProject(t *testing.T) {
	p := newProject(t)
	p.hasPage()
	p.has("sql/1_notes.sql", "CREATE TABL notes (text)")
	p.types("wasmatrix deploy", 1, "syntax error")
	p.has("sql/1_notes.sql", "CREATE TABLE notes (text)")
	p.types("wasmatrix deploy", 0, "Release 1 of shop")
	p.types("wasmatrix app clone shop twin && sed -i 's/shop/twin/; s|http: /|&twin|' wasmatrix.yaml && wasmatrix deploy", 0,
		"Release 1 of twin")
	p.types("wasmatrix sql own 'CREATE TABLE mine (n)' && sed -i s/twin/own/g wasmatrix.yaml && wasmatrix deploy", 0,
		"Release 1 of own")
	// An app of 0.7 leaves such a database, and no record of its project.
	p.types("wasmatrix sql --dump shop - | wasmatrix sql --load other -", 0, "")
	p.types("sed -i s/own/other/g wasmatrix.yaml && wasmatrix deploy", 1,
		"other is a new app, but gets data that exists: database other. Nothing was changed")
}

func TestVolumeAndSecretsOfARemovedAppGoToNoOtherProject(t *testing.T) {
	p := newProject(t)
	const server = `require('fs').writeFileSync('/data/a', 'a'); require('http').createServer((_, r) => r.end('up')).listen(3000)`
	for _, dir := range []string{"one", "two"} {
		p.has(dir+"/a.js", server, dir+"/wasmatrix.yaml",
			"app: shop\ncomponents: {web: {module: a.js, project: ., process: true, volume: /data, http: /, secret: {KEY: shop.KEY}}}")
	}
	p.types("wasmatrix secret set shop.KEY 1 && wasmatrix deploy one", 0, "Release 1")
	serves(t, p.node, "/", "200 up")
	p.types("wasmatrix app rm shop && wasmatrix deploy two", 1, "data that exists: database shop.web.*, the secret shop.KEY")
}

func TestDeployStopsBeforeItHidesData(t *testing.T) {
	p := newProject(t)
	const server = `require('http').createServer((_, r) => r.end('up')).listen(3000)`
	has := func(components string) { p.has("wasmatrix.yaml", "app: shop\ncomponents:\n  "+components) }
	const web = "web: {module: s.js, project: ., process: true, http: /, volume: "
	p.has("s.js", server, "a.js", "export default { fetch: () => new Response('up') }")
	has(web + "/data}")
	p.types("wasmatrix deploy", 0, "Release 1")
	has(web + "/other}")
	p.types("wasmatrix deploy", 1, "move from /data to /other … Nothing was changed")
	has(web + "none}")
	p.types("wasmatrix deploy", 1, "no longer uses its volume … Nothing was changed")
	has(web + "/data}\n  seed: {module: s.js, process: true, release-step: true}")
	p.types("wasmatrix deploy", 1, "the step seed doesn't see the files of web … Nothing was changed")
	has(web + "/data}\n  seed: {module: s.js, process: true, release-step: true, volume: none}")
	p.types("wasmatrix deploy --plan -o json | grep -c cautions", 1, "\n0\n$")
	const job = "\n  daily: {module: s.js, project: ., schedule: '@daily'"
	has(web + "/data}" + job + "}\n  second: {module: s.js, process: true, volume: /other}")
	p.types("wasmatrix deploy", 1, "the cron job daily doesn't see the files of web … Nothing was changed")
	has(web + "/data}" + job + ", volume: /missing}")
	p.types("wasmatrix deploy", 2, "a cron job uses the volume of a process, but no process of the app has the volume /missing")

	has("api: {module: a.js, http: /, capability: {kv: kv:read}}")
	p.types("wasmatrix deploy --yes", 0, "Release 2")
	has("new: {module: a.js, http: /, capability: {kv: kv:read}}")
	p.types("wasmatrix deploy", 1, "the keys of api stay in the bucket shop.api … Nothing was changed")
	has(`new: {module: a.js, http: /, capability: {kv: [kv:read, "kv:bucket:shop.api"]}}`)
	p.types("wasmatrix deploy", 0, "Release 3")
}
