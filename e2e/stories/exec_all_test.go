//go:build all

package stories

import (
	"bufio"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

const serverWithCommands = `const fs = require('fs'), [command, word] = process.argv.slice(2);
if (word) fs.appendFileSync('/data/words', word + ' ');
if (command === 'serve') require('http').createServer((_, w) => w.end(fs.readFileSync('/data/words'))).listen(8080);
if (command === 'copy') process.stdin.pipe(process.stdout);
if (command === 'fail') { console.error(process.env.KEY, word, fs.readFileSync(0, 'utf8')); process.exit(7); }
if (command === 'wait') { console.log('waiting'); setInterval(() => {}, 1000); }`

func TestCommandsAndStepsGetTheVolumeOfTheirProcess(t *testing.T) {
	p := newProject(t)
	p.has("main.js", serverWithCommands, "package.json", "{}", "wasmatrix.yaml", `app: shop
components:
  web: {module: main.js, process: true, volume: /data, http: /, args: [serve, "", --dir=/data, $V], secret: {KEY: shop.key}}
  setup: {module: main.js, process: true, volume: "${AT:-/data}", release-step: true, args: [add, $V]}`)
	p.types("wasmatrix secret set shop.key sesame", 0, "")
	p.types("V=one AT=/other wasmatrix deploy", 2, "no process of the app has the volume /other")
	p.types("V=one wasmatrix deploy && V=two wasmatrix deploy", 0, "Release 2")
	serves(t, p.node, "/", "200 one two ")

	p.types("wasmatrix exec shop.web -- add elsewhere", 1, "without /data … add --yes")
	p.types("wasmatrix exec -y shop.web -- add empty <main.js", 2, "would get no input")
	p.types("printf typed | wasmatrix exec -i shop.web -- fail hunter2 --dir=/data >/dev/null", 7, "sesame hunter2 typed\n")
	p.types("head -c 700000 /dev/urandom >in && wasmatrix exec -i -y shop.web -- copy <in | cmp - in", 0, "")
	p.types("wasmatrix exec -y --run-timeout 1ms shop.web -- wait", 4, "ran longer than 1ms")
	p.types("(wasmatrix ps -a -o json; wasmatrix events -o json; wasmatrix logs shop) | grep hunter2", 1, "")
	p.types("wasmatrix logs --errors shop >errors && grep 'it was paused' errors", 1, "^$")

	waiting := p.command("exec wasmatrix exec -y shop.web -- wait three")
	out, err := waiting.StdoutPipe()
	must(t, err)
	must(t, waiting.Start())
	_, err = bufio.NewReader(out).ReadString('\n')
	must(t, err)
	held := make(chan string, 1)
	go func() { held <- answer(http.Get(ingress(p.node))) }()
	must(t, waiting.Process.Signal(syscall.SIGTERM))
	if waiting.Wait() == nil {
		t.Error("the interrupted command has succeeded")
	}
	must(t, contains(<-held, "200 one two hunter2 three "))
	rig.Wait(t, "a record without the pauses", patience, func() error {
		i := p.node.Inspect("shop.web") // a stalled machine causes a restart, with its own error
		if strings.Contains(i.LastError, "paused") || i.LastError == "" && i.Restarts > 0 {
			return fmt.Errorf("%d restarts, and the error %q", i.Restarts, i.LastError)
		}
		return nil
	})

	p.types("mkdir tree && ln -s /data/../words tree/link && wasmatrix volume put shop.web tree /data || echo refused", 0,
		"which is not in the volume /data")
	p.types("ln -sf /data/words tree/link && wasmatrix volume put shop.web tree /data", 0, "")
	p.types("wasmatrix volume get shop.web /data back && readlink back/link", 0, "/data/words")
	serves(t, p.node, "/", "200 one two ")

	before := p.node.Inspect("shop.web").InstanceID
	p.types("wasmatrix app restart shop.setup", 1, "nothing to restart")
	p.types("wasmatrix app restart shop", 0, `Restarted shop.web \(release 3\)`)
	if p.node.Inspect("shop.web").InstanceID == before {
		t.Error("the restart has kept the instance")
	}
	p.types("wasmatrix app rollback shop", 0, "copy of release 1")
}

func TestStepIsSkippedOnceItsFileExists(t *testing.T) {
	p := newProject(t)
	const step = "{module: main.js, process: true, volume: /data, release-step: true, capability: {sql: [sql:read, sql:write]}"
	p.has("package.json", "{}", "main.js", serverWithCommands+`
		if (command === 'create') {
			fs.mkdirSync('/data/v1'); fs.symlinkSync('v1', '/data/current');
			new (require('node:sqlite').DatabaseSync)('/data/v1/shop.db').exec('CREATE TABLE t (a)');
		}`,
		"wasmatrix.yaml", `app: shop
components:
  web: {module: main.js, process: true, volume: /data, http: /, args: [serve, $V]}
  file: `+step+`, args: [add, file], unless-exists: "${FILE:-/data/words}"}
  database: `+step+`, args: [create, database], unless-exists: /data/current/shop.db}
  shipped: `+step+`, args: [add, shipped], files: [package.json:/data/a.json], unless-exists: /data/a.json}
  never: `+step+`, args: [add, always], unless-exists: /data/words/below}`)
	p.types("V=one FILE=/database/words wasmatrix deploy", 2, "want an absolute path in the volume /data")
	p.types("V=one wasmatrix deploy", 0, "Release 1")
	serves(t, p.node, "/", "200 file database always one ")
	p.types("V=two FILE=/data/./words/ wasmatrix deploy", 0, "skipped, because /data/words exists … Release 2")
	serves(t, p.node, "/", "200 file database always one always two ")
	p.types("wasmatrix exec shop.file -- add asked", 0, "")
	serves(t, p.node, "/", "200 file database always one always two asked two ")
}

// deployUntried lets a version fail on the real data.
const deployUntried = "WASMATRIX_NO_TRIAL=1 wasmatrix deploy"

// A step used to be skipped for the file of a failed run and for a deleted database. A restore and
// an unchanged deploy didn't run it at all.
func TestAppDoesNotStayWithoutItsSetUp(t *testing.T) {
	p := newProject(t)
	const component = "{module: main.js, process: true, volume: /data, capability: {sql: [sql:read, sql:write]}"
	p.has("package.json", "{}", "main.js", `const open = () => new (require('node:sqlite').DatabaseSync)('/data/shop.db');
		if (process.argv[2] == 'setup') {
			const db = open();
			db.exec('CREATE TABLE IF NOT EXISTS users (name)');
			if (process.env.FATE == 'fails' || require('fs').existsSync('/data/broken')) process.exit(1);
			if (process.env.FATE == 'hangs') setInterval(() => {}, 1000); else db.exec("INSERT INTO users VALUES ('admin')");
		} else require('http').createServer((q, r) => {
			try { r.end('<' + open().prepare('SELECT count(*) n FROM users').get().n + '>') } catch { r.end('<none>') }
		}).listen(3000)`,
		"wasmatrix.yaml", `app: shop
components:
  web: `+component+`, http: /}
  setup: `+component+`, release-step: true, args: [setup], unless-exists: /data/shop.db, env: {FATE: $F}, count: "${N:-1}"}`)
	const deploy = "F=works wasmatrix deploy"
	p.types("N=0 "+deploy, 0, "Release 1")
	p.types("F=fails "+deployUntried, 1, "release 2 of shop failed")
	hanging := p.command("F=hangs " + deployUntried)
	must(t, hanging.Start())
	rig.Wait(t, "the step to run again", time.Minute, func() error {
		r := p.node.CLI("logs", "shop.setup")
		return contains(r.Stdout+r.Stderr, "last run did not succeed")
	})
	p.node.Kill()
	p.node.Restart()
	if hanging.Wait() == nil {
		t.Error("the deploy whose step was killed has succeeded")
	}
	p.types(deploy, 0, "last run did not succeed … Release 4")
	p.types(deploy, 0, "runs like this already")
	p.types("wasmatrix app scale shop.web 65", 1, "^error: [^\n]*at most 64")
	p.types("wasmatrix app restart shop", 0, `skipped … Restarted shop.web \(release 5\)`)
	serves(t, p.node, "/", "200 <1>")

	p.types("wasmatrix sql --delete --yes shop && "+deploy+" --plan --exit-code", 3, "repeat its set-up: setup")
	p.types(deploy, 0, "the step setup runs again … Restarted shop.web")
	serves(t, p.node, "/", "200 <1>")
	for _, release := range []string{"2", "3"} { // without the file, and with an unfinished one
		p.types(`wasmatrix app restore shop --yes --to "before release `+release+`"`, 0, "")
		serves(t, p.node, "/", "200 <1>")
	}

	// A set-up that had failed used to run again on the data that was written since.
	p.types("wasmatrix sql --delete --yes shop && touch broken && wasmatrix volume put shop.web broken /data/broken", 0, "")
	broken := time.Now().UTC().Format(time.RFC3339Nano)
	p.types("wasmatrix app restart shop", 1, "failed")
	p.types(`wasmatrix sql shop "INSERT INTO users VALUES ('a'), ('b')" && wasmatrix app restart shop`, 0, "skipped")
	serves(t, p.node, "/", "200 <2>")
	p.types("wasmatrix app restore shop --yes --to "+broken, 0, "") // the app starts without its set-up
	p.types("wasmatrix app restart shop", 0, "skipped")
	serves(t, p.node, "/", "200 <0>")
}

// The next deploy took the user's rows for what the step had left, and set the database up again.
func TestDataThatFollowsALostSetUpIsKept(t *testing.T) {
	p := newProject(t)
	const component = "{module: main.js, process: true, volume: /data, capability: {sql: [sql:read, sql:write]}"
	p.has("package.json", "{}", "users.csv", "name\nann\n", "main.js", `
		const db = new (require('node:sqlite').DatabaseSync)('/data/shop.db');
		if (process.argv[2] == 'setup') {
			db.exec('DROP TABLE IF EXISTS users; CREATE TABLE users (name)');
			console.log('created');
		}
		if (process.env.FATE != 'ends') setInterval(() => {}, 1000)`,
		"wasmatrix.yaml", `app: $APP
components:
  main: `+component+`}
  setup: `+component+`, release-step: true, args: [setup], unless-exists: /data/shop.db, env: {FATE: $F}}`)
	fill := map[string]string{
		"loaded": "--load --yes loaded mine.db", "imported": "--import imported users users.csv",
		"restored": "--restore --yes --to 0s --as restored mine",
	}
	p.types("wasmatrix sql --import mine users users.csv && wasmatrix sql --dump mine mine.db", 0, "")
	var deploys []*exec.Cmd
	for app := range fill {
		deploys = append(deploys, p.command("F=hangs APP="+app+" wasmatrix deploy"))
		must(t, deploys[len(deploys)-1].Start())
		rig.Wait(t, "the step to create its table", time.Minute, func() error {
			return contains(p.node.CLI("logs", app+".setup").Stdout, "created")
		})
	}
	p.node.Kill()
	p.node.Restart()
	for _, deploy := range deploys {
		if deploy.Wait() == nil {
			t.Fatal("a deploy whose step was killed has succeeded")
		}
	}
	for app, flags := range fill {
		p.types("wasmatrix sql "+flags+" && F=ends APP="+app+" wasmatrix deploy", 0, "skipped")
		p.types("wasmatrix sql "+app+" 'SELECT * FROM users'", 0, "ann")
	}
}

func TestUserCanFinishASetUpAndARestoreDoesNotNeedIt(t *testing.T) {
	p := newProject(t)
	const component = "{module: main.js, process: true, volume: /data, capability: {sql: [sql:read, sql:write]}"
	p.has("package.json", "{}", "mine", "mine", "main.js", `const fs = require('fs'), command = process.argv[2];
		if (command == 'setup') { fs.writeFileSync(process.env.FILE, 'half'); process.exit(1) }
		if (!command) require('http').createServer((q, r) => r.end(fs.readFileSync('/data/a'))).listen(3000)`,
		"wasmatrix.yaml", `app: shop
components:
  web: `+component+`, http: /}
  setup: `+component+`, release-step: true, args: [setup], unless-exists: $F, env: {FILE: $F}, count: "${N:-1}"}`)
	p.types("N=0 F=/data/a wasmatrix deploy && F=/data/b "+deployUntried, 1, "release 2 of shop failed")
	p.types("wasmatrix exec shop.setup -- mend && F=/data/b wasmatrix deploy", 0, "skipped … Release 3")
	p.types("F=/data/a "+deployUntried, 1, "release 4 of shop failed")
	p.types("wasmatrix volume put shop.web mine /data/a && F=/data/a wasmatrix deploy", 0, "skipped … Release 5")
	serves(t, p.node, "/", "200 mine")
	p.types(`wasmatrix app restore shop --yes --to "before release 2" && wasmatrix app releases shop`, 0,
		"task-failed … exit code 1")
	serves(t, p.node, "/", "200 half")
}

func TestFailureOfAnAttachedRunIsNoProblem(t *testing.T) {
	p := newProject(t)
	p.has("package.json", "{}", "main.js", "process.exit(1)")
	p.types("wasmatrix run --attach --process --name seen main.js", 1, "")
	p.types("wasmatrix status --check", 0, "")
}
