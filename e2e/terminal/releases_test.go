//go:build all

package terminal

import (
	"regexp"
	"strings"
	"testing"
)

func TestMigrationsAndStepsComeFirst(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.writes("sql/1_users.sql", "-- +goose Up\nCREATE TABLE users (name);\n-- +goose Down\nDROP TABLE users;")
	u.writes("wasmatrix.yaml", `app: board
migrations: sql
components:
  seed: {module: actor.wasm, release-step: yes, args: [say, "seeding $V", exit, "${CODE:-0}"]}
  announce: {module: actor.wasm, release-step: true, args: [say, seeded]}
  api:
    module: actor.wasm
    http: /board
    args: [say, "Content-Type: text/plain", say, "", say, "version $V"]
    capability: {sql: [sql:read, sql:write]}
`)
	get := "; curl -s http://" + u.node.IP + ":8080/board"
	viewer := "--addr " + u.node.RPC() + " --token $(wasmatrix token create --quiet --name board-viewer --role viewer)"
	u.types(
		line{typed: "V=1 wasmatrix deploy --plan " + viewer,
			prints: "> migration 1_users.sql > step seed > step announce + announce …"},
		line{typed: "V=1 wasmatrix deploy",
			prints: "> trial of seed … > migration 1_users.sql … seed | seeding 1 announce | seeded Release 1 of board …"},
		line{typed: "V=1 wasmatrix deploy", prints: "board runs like this already …"},
		line{typed: "wasmatrix app ls", shows: "board 1 1/1 1 succeeded"},
		line{typed: `printf 'INSERT INTO users VALUES (1);\n\nINSERT INTO none VALUES (1);' >sql/2_kim.sql; V=2 wasmatrix deploy`,
			shows: "migration sql/2_kim.sql:3 failed … no such table: none", code: 1},
		line{typed: "wasmatrix sql board 'SELECT count(*) + 40 AS n FROM users'" + get, shows: "40 … version 1"},
		line{typed: "echo 'INSERT INTO users VALUES (1);' >sql/2_kim.sql; V=1 wasmatrix deploy",
			shows: "2_kim.sql … Release 1 keeps running"},
		line{typed: "V=2 CODE=3 wasmatrix deploy --no-trial",
			shows: "seed | seeding 2 … nothing was replaced: step seed: … 3", code: 1},
		line{typed: "V=2 wasmatrix deploy >/dev/null" + get, prints: "version 2"},
		line{typed: "wasmatrix app rollback board >/dev/null; wasmatrix logs board | grep -c seeded" + get, prints: "2 version 1"},
		line{typed: "sed -i s/board/plank/ *.yaml; V=1 wasmatrix deploy --plan", shows: "plank is a new app … board"},
		line{typed: "sed -i s/plank/board/ *.yaml; echo '-- more' >>sql/2_kim.sql; V=3 wasmatrix deploy",
			shows: "2_kim.sql has changed", code: 1},
		line{typed: "rm -r sql; V=3 wasmatrix deploy", shows: "wasmatrix.yaml:2:13: migrations: … no such file", code: 2},
	)
}

func TestDeploysLetTasksAndRunsFinish(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.writes("wasmatrix.yaml", `app: chores
components:
  task: {module: actor.wasm, restart: never, args: [say, "begin $V", sleep, 4000, say, "end $V", exit, "${CODE:-0}"]}
  job: {module: actor.wasm, schedule: "@yearly", args: [say, "job $V", sleep, 6000, say, "done $V"]}
  worker: {module: actor.wasm, args: ["${WORK:-forever}"]}
`)
	const failed = "until wasmatrix app releases chores | grep task-failed; do sleep 0.2; done"
	u.types(
		line{typed: "V=1 wasmatrix deploy && wasmatrix trigger chores.job && V=2 wasmatrix deploy",
			shows: "chores.job has started a run … waiting for … chores.job … Release 2"},
		line{typed: "V=3 WORK=trap wasmatrix deploy", shows: "was undone: component worker", code: 1},
		line{typed: "V=4 CODE=5 wasmatrix deploy; " + failed, shows: "4 task-failed"},
		line{typed: "wasmatrix logs chores | grep -oE '(begin|end|done) [12]$' | sort | uniq -c",
			prints: "1 begin 1 1 begin 2 1 done 1 1 end 1 1 end 2"},
		line{typed: "wasmatrix events | grep app.task_failed", shows: "chores"},
		line{typed: "wasmatrix trigger chores.worker", shows: "has no schedule", code: 1},
	)
}

func TestPeopleStepIntoAStuckRelease(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.writes("wasmatrix.yaml", `app: stuck
components:
  step: {module: actor.wasm, release-step: true, args: [say, stepping, "${STEP:-args}"]}
  api: {module: actor.wasm, http: /stuck, http-check: /stuck, args: [say, "Status: $S", say, ""]}
`)
	status := "curl -s -o /dev/null -w '%{http_code}' http://" + u.node.IP + ":8080/stuck"
	u.types(
		line{typed: "S=200 wasmatrix deploy && S=201 wasmatrix deploy"},
		line{typed: "wasmatrix app cancel stuck", shows: "no release of stuck is in progress", code: 1},
	)
	const untried = "WASMATRIX_NO_TRIAL=1 "
	for _, c := range []struct{ stuck, shows, typed, says, status string }{
		{untried + "S=202 STEP=forever", "stepping", "wasmatrix app cancel stuck", "canceled it", "201"},
		{untried + "S=503", "waiting until", "wasmatrix app cancel stuck", "canceled it", "201"},
		{untried + "S=503", "waiting until", "wasmatrix app rollback stuck", "its check was failing", "201"},
		{untried + "S=503", "waiting until", "S=203 wasmatrix deploy", "its check was failing", "203"},
		{"S=503", "in its trial", "wasmatrix app rollback stuck", "its check was failing", "203"},
		{"S=503", "in its trial", "S=202 wasmatrix deploy", "its check was failing", "202"},
		{untried + "S=503", "waiting until", "wasmatrix app rm stuck", "", "404"},
	} {
		deploy := u.starts(c.stuck + " wasmatrix deploy")
		deploy.Shows(c.shows)
		u.types(line{typed: c.typed + " >&2 && " + status, prints: c.status})
		if code := deploy.Exited(); code == 0 || !matches(deploy.Screen(), "…"+c.says+"…") {
			t.Errorf("after %s, the deploy exits with %d:\n%s", c.typed, code, deploy.Screen())
		}
	}
}

func TestRulesOfRoutes(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.writes("secrets.env", "\ufeffRULES_LOGIN=kim:open-sesame\r\nRULES_KEY='a b c'\r\nRULES_EMPTY=\r\n")
	u.writes("wasmatrix.yaml", `app: rules
components:
  api:
    module: actor.wasm
    build: echo built
    http: /rules/*
    args: [say, "Content-Type: text/plain", say, "X-Powered-By: C", say, "", env, HTTP_X_REAL_IP, err, answered]
    secret: {KEY: RULES_KEY}
    basic-auth: RULES_LOGIN
    header: {x-frame-options: DENY, X-Powered-By: ""}
  www: {redirect: "https://example.test", http: www.rules.test/}
  slow: {redirect: /new, http: /rules-slow, rate-limit: 2/hour}
`)
	curl := func(node, path string) string { return "curl -si http://" + cluster.Get(node).IP + ":8080" + path }
	u.types(
		line{typed: "wasmatrix deploy --build 2>&1", prints: "error: rules.api needs the secrets RULES_KEY, RULES_LOGIN, …", code: 1},
		line{typed: "echo RULES_KEY= | wasmatrix secret import -", shows: "has no line KEY=VALUE with a value", code: 2},
		line{typed: "printf 'RULES_KEY=a\\nRULES_LOGIN=%0200000d' 0 >long.env; wasmatrix secret import long.env",
			shows: "long.env: RULES_LOGIN:", code: 2},
		line{typed: "wasmatrix secret import secrets.env", shows: "RULES_EMPTY is empty … RULES_KEY … RULES_LOGIN"},
		line{typed: "wasmatrix deploy", shows: `wasmatrix.yaml:6:11: http "/rules/*" is taken as /rules … Release 1`},
		line{typed: curl("n1", "/rules/a") + " -u kim:wrong", shows: "401 … Www-Authenticate: Basic"},
		line{typed: curl("n2", "/rules/a") + " -u kim:open-sesame -H 'X-Real-IP: 6.6.6.6' | grep -i 'x-[fp]\\|6[.]6'",
			prints: "X-Frame-Options: DENY"},
		line{typed: "id=$(" + curl("n3", "/rules") + ` -u kim:open-sesame | sed -n 's/^X-Request-Id: \(\w*\).*/\1/p'); ` +
			"wasmatrix logs --search $id rules 2>&1", prints: "api | answered"},
		line{typed: "wasmatrix secret set RULES_LOGIN only-this >/dev/null; " + curl("n1", "/rules") + " -u any:only-this",
			shows: "200 OK"},
		line{typed: curl("n2", "/a%2Fb/?c") + " -H 'Host: www.rules.test'", shows: "308 … Location: https://example.test/a%2Fb/?c"},
		line{typed: "for n in 1 2 3; do " + curl("n1", "/rules-slow") + "; done",
			shows: "308 … Location: /new … 308 … 429 … Retry-After:"},
		line{typed: "wasmatrix app maintenance rules on && " + curl("n3", "/rules") + " | head -1; wasmatrix app ls",
			shows: "503 … maintenance"},
		line{typed: "wasmatrix app maintenance rules OFF && " + curl("n3", "/rules"), shows: "401"},
		line{typed: "wasmatrix update --basic-auth '' rules.api >/dev/null; " + curl("n1", "/rules"), shows: "200 OK"},
		line{typed: "wasmatrix run --redirect /loop/a --http /loop", shows: "would go in circles", code: 1},
		line{typed: "echo '    capability: {none: [kv:read]}' >more; sed -i '5r more' *.yaml; wasmatrix deploy",
			shows: "wasmatrix.yaml:6:17: component api:", code: 2},
	)
}

func TestSiteKeepsItsSettingsPrivateAndItsOldScripts(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.writes("site/index.html", "home")
	u.writes("site/settings", "TOKEN=abc")
	u.writes("site/_redirects", "/old /new")
	u.writes("site/wasmatrix.yaml", "app: spa\ncomponents: {site: {static: ., http: /spa, count: 3, static-fallback: $PAGE}}")
	const deploy = "deploy() { rm -f site/*.js; echo $1 >site/app-$1.js; " +
		"PAGE=index.html wasmatrix deploy site --env-file site/settings; }; "
	get := func(paths string) string {
		return "for p in " + paths + "; do curl -s -H 'Sec-Fetch-Dest: script' -o /dev/null -w '%{http_code} ' http://" +
			u.node.IP + ":8080/spa/$p; done"
	}
	u.types(
		line{typed: "PAGE=none.html wasmatrix deploy site", shows: "wasmatrix.yaml:2:29: … none.html", code: 2},
		line{typed: deploy + "deploy 1a2b3c4d", shows: "are not served: settings, wasmatrix.yaml"},
		line{typed: deploy + "for n in 2 3 4 5 6; do deploy ${n}a2b3c4d; done; deploy 6a2b3c4d", shows: "already (release 6)"},
		line{typed: get("settings wasmatrix.yaml _redirects app-1a2b3c4d.js app-2a2b3c4d.js app-6a2b3c4d.js"),
			prints: "404 404 404 404 200 200"},
	)
}

func TestOnlyAPersonSeesThePasswordOfAPreview(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.writes("site/index.html", "home")
	u.writes("wasmatrix.yaml", "app: draft\ncomponents: {site: {static: site, http: /draft, count: 1}}")
	u.types(
		line{typed: "wasmatrix deploy", shows: "Release 1"},
		line{typed: "CI= wasmatrix deploy --preview 1 -o json", shows: `"password": "`},
		line{typed: "CI=true wasmatrix deploy --preview 1", shows: "with the password that this command prints"},
		line{typed: "wasmatrix secret set draft-logins ann:own && wasmatrix app previews draft --basic-auth draft-logins"},
		line{typed: "wasmatrix app preview-password draft 1", shows: "in the secret draft-logins, which no command prints", code: 1},
	)
}

// This runs before the parallel tests, because one of them also has a cluster for development.
func TestDevKeepsItsData(t *testing.T) {
	u := newUser(t)
	u.writes("sql/1.sql", "CREATE TABLE accounts (name); INSERT INTO accounts VALUES ('first');")
	u.writes("wasmatrix.yaml", "app: kept\nmigrations: sql\ncomponents: {site: {static: ., http: /}}")
	u.writes("index.html", "home")
	u.writes(".assetsignore", "/actor.wasm\n/node") // they have links that lead elsewhere
	for _, want := range []string{"2", "3"} {
		x := u.starts(away("exec wasmatrix dev --no-open --data-dir data"))
		x.Shows("note: serving ")
		url := regexp.MustCompile(`serving (\S+)`).FindStringSubmatch(x.Screen())[1]
		u.types(
			line{typed: away(`wasmatrix sql kept "INSERT INTO accounts VALUES ('kim'); SELECT 'n' || count(*) FROM accounts"`),
				shows: "n" + want},
			line{typed: "curl -s " + url + " " + url + "data/dev1/node-id", prints: "homethere is no such file"},
		)
		if x.Type("\x03"); x.Exited() != 0 {
			t.Fatal(x.Screen())
		}
	}
	u.types(line{typed: "wasmatrix dev --data-dir " + u.node.DataDir, shows: "belongs to a node", code: 2})
}

func TestDeployAsksBeforeItTakesTheDataOfOthers(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.writes("wasmatrix.yaml", `app: greedy
components:
  api: {module: actor.wasm, args: forever, capability: {blob: ["blob:bucket:*"]}}
`)
	for _, c := range []struct{ keys, want string }{
		{"\x03", "all other apps"}, {"n\r", "nothing was changed"}, {"y\r", "Release 1"},
	} {
		x := u.starts("exec wasmatrix deploy")
		enter(x, "Deploy greedy? [y/N]", c.keys)
		if code := x.Exited(); (code == 0) != (c.keys == "y\r") || !strings.Contains(x.Screen(), c.want) {
			t.Errorf("%q: exit code %d\n%s", c.keys, code, x.Screen())
		}
	}
	u.starts("wasmatrix deploy").Shows("runs like this already")
}
