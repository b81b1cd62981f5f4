//go:build all

package stories

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// outsideService returns the address of a server, and how many connections it has had.
func outsideService(t *testing.T) (address string, connections *atomic.Int32) {
	t.Helper()
	connections = &atomic.Int32{}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	server.Start()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String(), connections
}

func TestAppThatNeedsAnOutsideServiceDeploysUntried(t *testing.T) {
	p := newProject(t)
	address, connections := outsideService(t)
	p.has("wasmatrix.yaml", fmt.Sprintf(`
app: shop
components:
  web:
    {module: a.js, process: true, http: /, env: [STATUS=200, "V=$V", "NEEDS=$NEEDS"],
     capability: {http: [http:request, "http:domain:%s"]}}`, address),
		"a.js", fmt.Sprintf(`
		const ask = () => fetch('http://%s/license')
		const insist = () => ask().catch(() => new Promise((go) => setTimeout(go, 200)).then(insist))
		const start = {no: async () => {}, once: ask, insists: insist, reports: () => ask().catch(() => {})}[process.env.NEEDS]
		start().then(() => { if (process.env.V == 'broken') throw new Error('broken'); %s })`, address, startedOnce))
	refused := "a request to " + address
	p.types("V=1 NEEDS=reports wasmatrix deploy", 0, "Release 1")
	stop := p.visit()
	// The running version starts without the service, so the service doesn't excuse a failure.
	p.types("V=broken NEEDS=reports wasmatrix deploy", 1, "failed its trial")
	p.types("V=2 NEEDS=once wasmatrix deploy", 1, "the trial has refused "+refused+"; if … with --no-trial")
	p.types("V=2 NEEDS=insists wasmatrix deploy", 1, "failed its trial … keeps repeating calls")
	stop()
	must(t, rig.Want("connections", connections.Load(), 1))

	p.types("V=2 NEEDS=once wasmatrix deploy --no-trial", 0, "\n~ web … Release 5")
	p.types("V=3 NEEDS=once wasmatrix deploy", 0, "component web couldn't be tried: its start needs … "+refused+"\n … Release 6")
	p.types("V=4 NEEDS=insists wasmatrix deploy -o json", 0, `"untried": … `+refused)
}

func TestMigrationsAreTriedWithTheHandlersOfAnApp(t *testing.T) {
	p := newProject(t)
	const handler = `export default {
		async fetch(_, env) { return Response.json(await env.DB.prepare('SELECT %s FROM notes').first()) } }`
	p.has("a.js", fmt.Sprintf(handler, "name"), "sql/1.sql", "CREATE TABLE notes (id, name); INSERT INTO notes VALUES (1, 'one');",
		"wasmatrix.yaml", "app: shop\nmigrations: sql\ncomponents: {api: {module: a.js, http: /, capability: {sql: [sql:read]}}}")
	p.types("wasmatrix deploy", 0, "Release 1")
	stop := p.visit()
	p.has("sql/2.sql", "ALTER TABLE notes RENAME name TO title;")
	p.types("wasmatrix deploy", 1, "no such column: name … failed its trial … can't answer GET /")
	p.has("a.js", fmt.Sprintf(handler, "titel"))
	p.types("wasmatrix deploy", 1, "no such column: titel … release 2 of shop failed its trial")
	stop()
	p.has("a.js", fmt.Sprintf(handler, "title"))
	p.types("wasmatrix deploy", 0, "trial of api: started in [0-9.]+ s\n … Release 3")
	answers(t, p.node, "/", `{"title":"one"}`)

	// Neither version has a page at its route, and a deploy without migrations needs no trial.
	p.has("a.js", "export default { fetch: (r) => new Response('', {status: 500}) }")
	p.types("wasmatrix app rm shop --yes && wasmatrix deploy", 0, "a.js\n[+] api")
	p.has("sql/3.sql", "CREATE TABLE tags (name);")
	p.types("wasmatrix deploy", 0, "trial of api … is up to date")
}

func TestStepsRunInTheTrialFirst(t *testing.T) {
	p := newProject(t)
	p.has("web.js", `if (require('fs').readFileSync('/data/ready', 'utf8') != process.env.V) throw new Error('early')`+startedOnce,
		"step.js", `const fs = require('fs')
			fs.writeFileSync('/data/ready', process.env.V)
			fs.appendFileSync('/data/runs', process.env.V + ' ')
			if (process.env.V == 'hangs') setInterval(() => {}, 1000)
			if (process.env.V == 'fails') { console.log('it went wrong'); process.exit(3) }`,
		"wasmatrix.yaml", `
app: shop
components:
  prepare: {module: step.js, process: true, volume: /data, release-step: true, env: V=$V}
  web: {module: web.js, process: true, volume: /data, http: /, env: V=$V}`)
	p.types("V=1 wasmatrix deploy", 0, "Release 1")
	stop := p.visit()
	p.types("V=fails wasmatrix deploy", 1, "it went wrong … component prepare: exit code 3")

	hanging := p.command("V=hangs wasmatrix deploy")
	var said strings.Builder
	hanging.Stderr = &said
	must(t, hanging.Start())
	prints(t, p.node, "canceled_trials", "app", "cancel", "shop")
	_ = hanging.Wait() // its exit code follows
	must(t, rig.Want("the exit code", hanging.ProcessState.ExitCode(), 1))
	must(t, contains(said.String(), "canceled it"))
	stop()

	p.types("V=2 wasmatrix deploy", 0, "trial of prepare: ran for … trial of web: started in … Release 3")
	p.types("wasmatrix volume get shop.web /data/runs runs && cat runs", 0, "1 2 $")
}

func TestTrialStartsAComponentAgainAfterThoseThatPrepareItsTables(t *testing.T) {
	p := newProject(t)
	const open = `const db = new (require('node:sqlite').DatabaseSync)('/shop.db');`
	p.has("reader.js", open+`db.exec('SELECT * FROM t' + process.env.V)`+startedOnce,
		"writer.js", open+`db.exec('CREATE TABLE IF NOT EXISTS t' + process.env.V + '(v)'); setInterval(() => {}, 1000)`,
		"wasmatrix.yaml", `
app: shop
components:
  api: {module: reader.js, process: true, database: /shop.db, http: /, env: V=$V, capability: {sql: [sql:read]}}
  worker: {module: writer.js, process: true, env: V=$V, capability: {sql: [sql:read, sql:write]}}`)
	p.types("V=1 wasmatrix deploy", 0, "Release 1")
	p.types("V=2 wasmatrix deploy --plan --trial", 0, "trial of worker … trial of api")
}

func TestProcessStaysIfNoVersionPassesATrial(t *testing.T) {
	p := newProject(t)
	p.has("a.js", `const fs = require('fs')
		fs.writeFileSync('/data/lock', '', {flag: 'wx'})
		process.on('SIGTERM', () => { fs.rmSync('/data/lock'); process.exit(0) })`+startedOnce,
		"wasmatrix.yaml", "app: shop\ncomponents: {web: {module: a.js, process: true, volume: /data, http: /, env: V=$V}}")
	p.types("V=1 wasmatrix deploy", 0, "Release 1")
	stop := p.visit()
	p.types("V=2 wasmatrix deploy", 1, "EEXIST … the running version fails a trial, too … --no-trial")
	stop()
	p.types("V=2 wasmatrix deploy --no-trial", 0, "Release 3")
}

func TestTrialGivesWayToRunningApps(t *testing.T) {
	t.Parallel()
	p := project{t, product.Form(t, 1, "--max-memory", "600MiB").Any(), t.TempDir()}
	p.has("a.js", `globalThis.held = Array.from({length: +process.env.MIB}, () => Buffer.alloc(1 << 20, 1))`+startedOnce,
		"wasmatrix.yaml", "app: shop\ncomponents: {web: {module: a.js, process: true, http: /, env: MIB=$MIB}}")
	p.types("MIB=300 wasmatrix deploy", 0, "Release 1")
	stop := p.visit()
	p.types("MIB=301 wasmatrix deploy --plan --trial", 0, "component web couldn't be tried: the node has no memory")
	stop()
	p.types("MIB=301 wasmatrix deploy", 0, "Release 2")
}

func TestTrialsThatCannotRunAreRefused(t *testing.T) {
	t.Parallel()
	p := project{t, product.Form(t, 1, "--label", "zone=north").Any(), t.TempDir()}
	p.has("step.js", "if (process.env.V == 'hangs') setInterval(() => {}, 1000)", "sql/1.sql", "CREATE TABLE a (v);",
		"api.js", `export default { async fetch(_, env) {
			if (env.V != 'waking') return new Response('', {status: env.V == 'sick' ? 500 : 200})
			const checks = await env.DB.prepare('INSERT INTO a VALUES (1) RETURNING rowid AS n').first('n')
			return new Response('', {status: checks < 14 ? 503 : 200})
		} }`,
		"wasmatrix.yaml", `
app: shop
migrations: sql
components:
  prepare: {module: step.js, process: true, release-step: true, env: V=$V}
  api:
    {module: api.js, http: /, http-check: /up, env: V=$V, constraint: "zone=${ON:-north}",
     capability: {sql: [sql:read, sql:write]}}`)
	p.types("V=1 wasmatrix deploy --trial", 2, "--trial needs --plan")
	p.types("V=1 wasmatrix deploy", 0, "Release 1")
	p.has("sql/2.sql", "CREATE TABLE b (v);")
	p.types("V=2 ON=south wasmatrix deploy", 1, "shop.api does not fit")
	p.types("V=sick wasmatrix deploy", 1, "failed its trial … has failed for 5s: status 500")
	p.types("V=waking wasmatrix deploy --plan --trial", 0, "trial of api: started")
	p.types("wasmatrix sql shop 'SELECT * FROM b'", 1, "no such table")

	conn, err := p.node.Connect()
	must(t, err)
	defer conn.Close()
	restart, err := pb.NewTrialServiceClient(conn).TryRelease(t.Context())
	must(t, err)
	must(t, restart.Send(&pb.TryReleaseRequest{Release: &pb.StartReleaseRequest{App: "shop"}}))
	_, err = restart.Recv()
	must(t, contains(fmt.Sprint(err), "only a deploy has a trial"))

	const oneTooMany = 5
	ended := make(chan string, oneTooMany)
	for range oneTooMany {
		go func() {
			out, _ := p.command("V=hangs wasmatrix deploy --plan --trial").CombinedOutput() // it says what has failed
			ended <- string(out)
		}()
	}
	must(t, contains(<-ended, "has 4 trials already"))
	p.types("wasmatrix app cancel shop", 0, "")
	for range oneTooMany - 1 {
		must(t, contains(<-ended, "canceled it"))
	}
}

// The actions of testdata/shop. Visitors only take those that can be repeated.
var (
	repeatable = strings.Fields(`row deleteRow table database deleteDatabase file largeFile deleteFiles
		key deleteKey blob deleteBlob`)
	anyAction = append(strings.Fields("job jobWithRow message request mail callApp cache"), repeatable...)
)

// shopPair is the app shop, whose new versions are tried, and its twin, which has no trials.
type shopPair struct {
	project

	cluster *rig.Cluster
	random  *rand.Rand
}

func (s shopPair) action(among []string) string {
	return among[s.random.IntN(len(among))] + "/" + string(rune('a'+s.random.IntN(3)))
}

// ask repeats a request until a node answers it.
func (s shopPair) ask(app, path string) (body string) {
	rig.Wait(s.t, app+path, patience, func() error {
		req, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, ingress(s.cluster.Any())+path, http.NoBody)
		must(s.t, err)
		req.Host = app + ".test"
		body = answer(http.DefaultClient.Do(req))
		return rig.Want("the status of "+body, strings.HasPrefix(body, "200 "), true)
	})
	return body
}

// visitBoth has both apps do the same.
func (s shopPair) visitBoth(times int) {
	for range times {
		action := "/do/" + s.action(repeatable)
		s.ask("shop", action)
		s.ask("twin", action)
	}
}

// tryBadVersion runs a deploy that must have no effect, with one drawn fault.
func (s shopPair) tryBadVersion(round int) {
	var actions []string
	for _, n := range s.random.Perm(len(anyAction)) {
		actions = append(actions, s.action(anyAction[n:n+1]))
	}
	flags := []string{"", "--plan --trial"}[round%2]
	ending := []string{"crash", "unhealthy", "none"}[s.random.IntN(2+round%2)]
	fault := []string{"none", "command", "node", "leader"}[round%4]
	s.t.Logf("deploy %s, ending %s, fault %s: %s", flags, ending, fault, actions)
	killed := map[string]*rig.Node{"node": s.cluster.Followers()[s.random.IntN(2)], "leader": s.cluster.Leader()}[fault]
	for _, n := range s.cluster.Nodes() {
		if n != killed { // a command can't change from a node's socket to another node
			s.node = n
		}
	}
	s.has("sql/1.sql", "DELETE FROM notes; ALTER TABLE notes ADD tried;")
	cmd := s.command(fmt.Sprintf("APP=shop VERSION=2 ENDING=%s AT_START='%s' exec wasmatrix deploy --yes %s",
		ending, strings.Join(actions, " "), flags))
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	must(s.t, cmd.Start())
	s.visitBoth(2)
	retry.Pause(s.t.Context(), time.Duration(s.random.Int64N(int64(2*time.Second)))) // the moment of the fault
	if fault == "command" {
		_ = cmd.Process.Kill() // it may have ended
	} else if killed != nil {
		killed.Kill()
	}
	s.visitBoth(3)
	_ = cmd.Wait() // its output says more
	if killed != nil {
		killed.Restart()
		rig.WaitReady(s.t, s.cluster.Nodes()...)
	}
	want := map[bool]string{true: "trial of web: started", false: "failed its trial"}[ending == "none"]
	if fault != "command" {
		must(s.t, contains(out.String(), want))
	}
}

// WASMATRIX_TEST_TRIALS sets the number of rounds, and WASMATRIX_TEST_SEED repeats a run.
func TestNothingLeavesATrial(t *testing.T) {
	t.Parallel()
	rounds, seed := 4, rand.Uint64()
	_, _ = fmt.Sscan(os.Getenv("WASMATRIX_TEST_TRIALS"), &rounds) // without it, the default stays
	_, _ = fmt.Sscan(os.Getenv("WASMATRIX_TEST_SEED"), &seed)
	t.Log("seed", seed)
	c := formVoters(t, 3)
	s := shopPair{project{t, c.Any(), t.TempDir()}, c, rand.New(rand.NewPCG(seed, 0))}
	address, connections := outsideService(t)
	s.has("server.mjs", read(t, "testdata/shop/server.mjs"), "sql/1.sql", "", "wasmatrix.yaml", fmt.Sprintf(`
app: $APP
migrations: sql
components:
  web:
    module: server.mjs
    process: true
    volume: /data
    database: /data/shop.db
    http: [$APP.test/, $APP.internal/]
    http-check: /up
    env: [VERSION=$VERSION, "ENDING=${ENDING:-none}", "AT_START=${AT_START:-}", OUTSIDE=%s]
    capability:
      sql: [sql:read, sql:write]
      kv: [kv:read, kv:write, kv:delete]
      blob: [blob:read, blob:write, blob:delete]
      queue: [queue:send]
      messaging: [msg:publish, msg:subscribe]
      http: [http:request, "http:domain:%[1]s", http:app:twin]
      tcp: ["tcp:connect:%[1]s"]`, address))
	s.types("APP=twin VERSION=1 wasmatrix deploy && APP=shop VERSION=1 wasmatrix deploy --yes", 0, "")
	rig.WaitReady(t, c.Nodes()...)
	s.visitBoth(20)
	for round := range rounds {
		s.tryBadVersion(round)
		must(t, rig.Want("the data", s.ask("shop", "/all"), s.ask("twin", "/all")))
		must(t, rig.Want("connections", connections.Load(), 0))
	}
	if all := s.ask("twin", "/all"); strings.Contains(all, "called_") || strings.Contains(all, "heard") {
		t.Errorf("a trial has reached the twin: %s", all)
	}
	s.types("wasmatrix queue ls -o json", 0, `^\[\]`)
	s.types("wasmatrix operator verify", 0, "")

	// The same actions do leave a real start, so the checks above can notice them.
	s.has("sql/1.sql", "")
	for _, action := range anyAction {
		s.ask("shop", "/do/"+action+"/z")
	}
	must(t, rig.Want("connections", connections.Load(), 2))
	must(t, contains(s.ask("twin", "/all"), "called_z"))
	rig.Wait(t, "the message", patience, func() error { return contains(s.ask("shop", "/all"), "heard z") })
	must(t, contains(s.ask("shop", "/all"), `"cached":"z"`))
	s.types("wasmatrix queue ls", 0, "shop/trial +2")
}
