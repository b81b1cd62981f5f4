//go:build all

package stories

import (
	"net/http"
	"testing"
)

func TestFailedDeployKeepsTheSecrets(t *testing.T) {
	p := newProject(t)
	const deploy = "wasmatrix deploy --env-file live.env"
	version := func(needed, variables string) {
		p.has("a.js", "export default { fetch(r, env) { if (env.KEY != '"+needed+"') throw 0; return new Response(env.KEY) } }",
			"live.env", variables)
	}
	p.has("wrangler.json", `{"name": "shop", "main": "a.js", "wasmatrix": {"count": 1}}`)
	version("old", "KEY=old")
	p.types("KEY=mine "+deploy+" --plan", 0, "the environment overrides … KEY")
	p.types("KEY=mine "+deploy, 1, "the environment overrides … KEY … Nothing was changed")
	p.types(deploy, 0, "stored the variable KEY")
	version("other", "KEY=new\nMORE=1")
	p.types(deploy, 1, "was undone")
	p.types("wasmatrix secret ls | grep -c shop", 0, "^1\n")
	p.node.Kill() // so that the instance fetches what is stored
	p.node.Restart()
	serves(t, p.node, "/", "200 old")

	version("new", "KEY=new") // each version works only with its own value
	p.types(deploy, 0, "stored the variable KEY … is running")
	must(t, contains(answer(http.Get(ingress(p.node))), "200 new"))
	p.node.Kill()
	p.node.Restart()
	serves(t, p.node, "/", "200 new")
}

func TestReleaseStoresItsSecretsWithoutItsCommand(t *testing.T) {
	p := newProject(t)
	p.has("wrangler.json", `{"name": "shop", "main": "a.js", "r2_buckets": [{"binding": "B"}], "wasmatrix": {"http-check": "/"}}`,
		"a.js", "export default { fetch: (r, env) => new Response('1 ' + env.KEY) }", "live.env", "KEY=old")
	p.types("wasmatrix deploy --env-file live.env", 0, "")
	p.has("live.env", "KEY=new", "a.js", `export default { async fetch(r, env) {
		console.log('checked'); return new Response('2 ' + env.KEY, { status: await env.B.head('ready') ? 200 : 503 }) } }`)
	deploy := p.command("exec wasmatrix deploy --env-file live.env")
	must(t, deploy.Start())
	prints(t, p.node, "checked", "logs", "shop")
	must(t, deploy.Process.Kill())
	_ = deploy.Wait() // it was killed
	must(t, contains(answer(http.Get(ingress(p.node))), "200 1 old"))
	p.types("echo | wasmatrix blob put shop.B ready - && wasmatrix deploy", 0, "already .release 2")
	p.node.Kill()
	p.node.Restart()
	serves(t, p.node, "/", "200 2 new")
}

func TestWorkersKeepTheirStagesAndTheirData(t *testing.T) {
	p := newProject(t)
	binds := func(binding, bucket string) {
		p.has("wrangler.json", `{"name": "shop", "main": "a.js", "wasmatrix": {"count": 1},
			"r2_buckets": [{"binding": "`+binding+`", "bucket_name": "`+bucket+`"}], "env": {"staging": {"route": "staging.test/*"}}}`)
	}
	p.has("a.js", "export default { fetch: async (r, env) => new Response((await env.NEW?.get('a'))?.body) }")
	binds("OLD", "<NAME>")
	p.types("CLOUDFLARE_ENV=staging wasmatrix deploy", 0, "Release 1 of shop-staging")
	p.types("echo CLOUDFLARE_ENV=test >.env; wasmatrix deploy", 2, `no environment "test", which CLOUDFLARE_ENV in .env`)
	p.types(`wasmatrix deploy --environment "" && rm .env && echo kept | wasmatrix blob put shop.OLD a -`, 0, "Release 1 of shop ")
	binds("OLD", "files")
	p.types("wasmatrix deploy", 0, "runs like this already")
	binds("NEW", "files")
	p.types("wasmatrix deploy --without NEW", 0, "no longer uses the blobs in shop.OLD")
	p.types("wasmatrix deploy", 1, "would get NEW, which the last deploy has left out")
	p.types("wasmatrix deploy --yes", 0, "")
	serves(t, p.node, "/", "200 kept")
	p.types("mkdir copy && cp a.js wrangler.json copy && wasmatrix deploy --plan copy", 0, "/copy would replace it")
	p.types("wasmatrix app rm shop && wasmatrix deploy --plan copy", 0, "data that exists: the blobs in shop.OLD")
	p.types("wasmatrix app clone shop twin && sed -i s/shop/twin/ wrangler.json && wasmatrix deploy", 0, "Release 1 of twin")
	serves(t, p.node, "/", "200 kept")
}

func TestJobsOfOneWorkerReachAnother(t *testing.T) {
	p := newProject(t)
	const producer = `{"name": "api", "main": "api.js", "queues": {"producers": [{"binding": "MAIL", "queue": "mail"}]}`
	p.has("mail.json", `{"name": "mailer", "main": "mail.js", "queues": {"consumers": [{"queue": "mail"}]}}`,
		"mail.js", "export default { scheduled() {} }", "api.json", producer+"}",
		"api.js", "export default { async fetch(r, env) { await env.MAIL.send('hi'); return new Response('sent') } }")
	p.types("wasmatrix deploy mail.json", 2, "mail.js has no handler queue")
	p.has("mail.js", "export default Object.freeze({ scheduled() { console.log('queue') } })")
	p.types("wasmatrix deploy mail.json", 1, "was undone … no handler queue")
	p.has("mail.js", `export default { queue({ messages: [m] }, env, ctx) {
		ctx.waitUntil(scheduler.wait(1).then(() => { if (m.attempts == 1) throw 0; console.log('second attempt') })) } }`)
	p.types("wasmatrix deploy mail.json", 0, `\+ queue-mail\nRelease 2 of mailer is running.\n$`)
	advice := p.types("wasmatrix deploy --plan api.json", 0, `"data": {"MAIL": "mailer/mail"}`)
	p.has("api.json", producer+`, "wasmatrix": {`+advice+"}}")
	p.types("wasmatrix deploy api.json", 1, "api gets what belongs to mailer, through queue:send:mailer/mail")
	p.types("wasmatrix deploy --yes api.json >/dev/null 2>&1 && wasmatrix deploy api.json", 0, "api.js\napi runs like this")
	serves(t, p.node, "/", "200 sent")
	prints(t, p.node, "second attempt", "logs", "mailer")
	p.has("mail.json", `{"name": "mailer", "main": "api.js", "route": "mail.test/*"}`)
	p.types("wasmatrix deploy --plan mail.json", 0, "queue mailer/mail loses its last worker")
}

func TestCompatibilityDateChangesTheAPIs(t *testing.T) {
	p := newProject(t)
	p.has("a.js", `export default {
		async fetch(r, env) {
			await env.KEYS.put('a', '1'); await env.MAIL.send(new Date)
			return new Response(typeof setTimeout(() => {}) + ' ' + new WebSocketPair()[0].binaryType) },
		queue: ({ messages: [m] }) => console.log('a job of type', typeof m.body) }`)
	for _, c := range [][3]string{{"2024-03-17", "number arraybuffer", "object"}, {"2026-03-17", "object blob", "string"}} {
		p.has("wrangler.json", `{"name": "shop", "main": "a.js", "compatibility_date": "`+c[0]+`", "wasmatrix": {"count": 1},
			"compatibility_flags": ["nodejs_compat"], "kv_namespaces": [{"binding": "KEYS"}],
			"queues": {"producers": [{"binding": "MAIL", "queue": "mail"}], "consumers": [{"queue": "mail"}]}}`)
		p.types("wasmatrix deploy", 0, "")
		serves(t, p.node, "/", "200 "+c[1])
		prints(t, p.node, "a job of type "+c[2], "logs", "shop")
	}
	p.has("a.js", "export default Object.freeze({ queue() { console.log('fetch') } })")
	p.types("wasmatrix deploy", 1, "no handler fetch")
	p.types("wasmatrix app rm shop && mkdir b && mv a.js wrangler.json b && wasmatrix deploy b", 1,
		"data that exists: database shop, the keys in shop.KEYS")
}

func TestNewAppIsToldOfTheKeysOfItsComponents(t *testing.T) {
	p := newProject(t)
	p.has("a.js", `export default { async fetch(r, env) { await env.KV.put('a', '1'); return new Response('stored') } }`,
		"wasmatrix.yaml", "app: shop\ncomponents:\n  api: {module: a.js, http: /, capability: {kv: [kv:read, kv:write]}}")
	p.types("wasmatrix deploy", 0, "")
	serves(t, p.node, "/", "200 stored")
	p.types("wasmatrix app rm shop && mkdir b && mv a.js *.yaml b && wasmatrix deploy b", 1,
		"data that exists: the keys in shop.api")
}

func TestDeployNamesWhatStagesShare(t *testing.T) {
	p := newProject(t)
	p.has("a.js", "export default { queue() {} }", "wasmatrix.yaml", `app: $APP
private-subjects: ${PRIVATE:-no}
components:
  ship: {module: a.js, on-message: orders.*, secret: {KEY: key},
    capability: {messaging: "msg:publish:orders.paid", sql: "sql:read"}}`)
	p.types("wasmatrix secret set key 1 && APP=live wasmatrix deploy && wasmatrix queue send live/mail invoice", 0, "")
	p.types("wasmatrix sql --dump live copy.db && wasmatrix sql --load staging copy.db", 0, "1 waiting job … --without-jobs")
	p.types("wasmatrix queue ls && wasmatrix queue release staging", 0, `staging/mail +0 .1 held. … 1 job released`)
	p.types("wasmatrix sql --load --yes --without-jobs staging copy.db && wasmatrix queue ls", 0,
		`live/mail +1  … staging/mail +0 `)
	p.types("APP=staging wasmatrix deploy", 1, "belongs to live … Nothing was changed")
	p.types("APP=staging wasmatrix deploy --yes", 0, "belongs to live, through secret: key … share the messages of orders.paid")
	p.types("APP=staging PRIVATE=Yes wasmatrix deploy", 0, "^bundling a.js\n~ ship\n +private-subjects")
}

func TestLinksIntoHiddenDirectoriesStopTheDeploy(t *testing.T) {
	p := newProject(t)
	p.hasPage()
	p.has("sql/README", "", "public/.pnpm/chart/chart.js", "")
	p.types("ln -s .pnpm/chart public/chart && wasmatrix deploy --plan", 2, "these links lead … : chart; ")
}

func TestWhatWasImportedCanBeExported(t *testing.T) {
	p := newProject(t)
	p.has("in.csv", `"","name","note","active"`+"\n"+`"0","=1+1","",t`)
	p.types("wasmatrix sql shop 'CREATE TABLE t (name, note TEXT NOT NULL, active BOOLEAN)' && wasmatrix sql --import shop t in.csv",
		0, "the first column has no name")
	p.types("wasmatrix sql -o csv --spreadsheet shop 'SELECT *, -1 AS n FROM t'", 0,
		"^\ufeffname,note,active,n\n'=1.1,\"\",1,-1\n$")
	p.types("wasmatrix sql -o csv --spreadsheet shop 'SELECT name FROM t' >out.csv && wasmatrix sql --import shop u out.csv", 1,
		"add --spreadsheet to remove it")
	p.types("wasmatrix sql --import --spreadsheet shop u out.csv && wasmatrix sql --import --spreadsheet=false shop u out.csv && "+
		"wasmatrix sql -o csv shop 'SELECT name FROM u'", 0, "\nname\n=1.1\n'=1.1\n")
	p.types(`wasmatrix sql -o csv shop "SELECT value, printf('%.*c', iif(value > 40, 1, 1000000), 'x') FROM generate_series(1, 999)
		ORDER BY 1 DESC; SELECT 0 AS n" | cut -d, -f1 >got; { echo value; seq 999 -1 1; echo n; echo 0; } | cmp - got`, 0, "^$")
}
