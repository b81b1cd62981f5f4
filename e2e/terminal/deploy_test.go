//go:build all

package terminal

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/wasmatrix/wasmatrix/internal/browser"
)

// writes saves a file in the user's home.
func (u user) writes(name, content string) {
	u.t.Helper()
	path := filepath.Join(u.home, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		u.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		u.t.Fatal(err)
	}
}

func TestLifeOfAnApp(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.writes("life/public/index.html", "hello")
	u.writes("vars", "SIZE=16MiB\r\nWORD=hunter2\r\n")
	u.writes("life/wasmatrix.yaml", `app: life
components:
  api:
    module: api.wasm
    build: cat ../actor.wasm >api.wasm; printf '\0\003\001lf' >>api.wasm
    args: [say, "Content-Type: text/plain", say, "", env, WORD]
    http: /life/api
    files: public:/www
    memory: ${SIZE:-8MiB}
    env: WORD=${WORD:-first}
  site: {static: public, http: /life}
  task: {module: ../actor.wasm, restart: never, args: [say, migrating, exit, "${CODE:-0}"]}
`)
	get := "curl -s http://" + u.node.IP + ":8080/life/api"
	u.types(
		line{typed: "wasmatrix deploy", shows: "wasmatrix.yaml: no such file", code: 2},
		line{typed: "wasmatrix deploy life --build=false", shows: "life/wasmatrix.yaml:4:13: … no such file", code: 2},
		line{typed: "wasmatrix deploy life --build --plan --exit-code", shows: "+ api + site + task … Everything fits.", code: 3},
		line{typed: "wasmatrix deploy life",
			prints: "+ api + site + task Release 1 of life is running. http://…/life/api http://…/life"},
		line{typed: "cp -r life copy; cd copy; touch -t 200101010000 public/*; wasmatrix deploy --yes",
			shows: "from the directory /…/life; … already (release 1)"},
		line{typed: "wasmatrix deploy life --plan --exit-code --set WROD=x", shows: "WROD: the app file has no such variable", code: 2},
		line{typed: "SIZE=32MiB wasmatrix deploy life --yes --env-file vars",
			shows: "~ api env WORD: changed memory: 8MiB → 32MiB Release 2"},
		line{typed: "wasmatrix deploy life --set CODE=7", code: 1,
			shows: "migrating error: release 3 of life failed, and was undone: component task: … 7"},
		line{typed: get, prints: "WORD=hunter2"},
		line{typed: "wasmatrix app ls", shows: "life 2 2/3 3 failed"},
		line{typed: "wasmatrix app inspect life", shows: "failed: task: … api 1/1 sha256:… /life/api"},
		line{typed: "wasmatrix app rollback life 3", shows: "release 3 has failed", code: 1},
		line{typed: "wasmatrix app rollback life && " + get, shows: "It is a copy of release 1. … WORD=first"},
		line{typed: "wasmatrix stop life.site && wasmatrix deploy life --yes", shows: "~ site count: 0 → 1 Release 5"},
		line{typed: "sed -i 's/app: life/app: rival/' copy/*.yaml; wasmatrix deploy copy", shows: `belongs to "life.api"`, code: 1},
		line{typed: "wasmatrix module rm $(sha256sum <life/api.wasm | head -c 64)", shows: "kept for release 5 of life", code: 1},
		line{typed: "wasmatrix app rm life", shows: "- api - site - task … life was removed."},
		line{typed: "wasmatrix app releases life", shows: "APP_NOT_FOUND", code: 1},
	)
}

func TestTwentyReleasesAreKept(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.writes("wasmatrix.yaml", "app: old\ncomponents: {w: {module: own.wasm, count: 0}}")
	const build = `build() { cat actor.wasm; printf '\0\004\001k%02d' $1; }; `
	u.types(
		line{typed: build + "for n in $(seq 21); do build $n >own.wasm; wasmatrix deploy; done", shows: "Release 21 of old"},
		line{typed: "wasmatrix app rollback old 1", shows: "no release 1 among the last 20", code: 1},
		line{typed: build + "wasmatrix module rm $(build 17 | sha256sum | head -c 64)", shows: "kept for release 17", code: 1},
		line{typed: build + "wasmatrix module rm $(build 16 | sha256sum | head -c 64)", shows: "removed"},
		line{typed: "wasmatrix app rollback old 16", shows: "deploy that version again", code: 1},
		line{typed: "wasmatrix app rollback old v2", shows: "It is a copy of release 2."},
	)
}

func TestOnlyADeployGrantsARevokedPermission(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.writes("wasmatrix.yaml", `app: guarded
components:
  api: {module: actor.wasm, http: /guarded, env: V=$V, capability: {kv: [kv:read, kv:write]}}
  task: {module: actor.wasm, restart: never, args: [exit, "${CODE:-0}"]}
`)
	const granted = "; wasmatrix ps -o json --name guarded.api | grep -o 'kv:[a-z]*'"
	u.types(
		line{typed: "V=1 wasmatrix deploy && V=2 wasmatrix deploy && wasmatrix capability revoke guarded.api kv=kv:write"},
		line{typed: "V=3 CODE=1 wasmatrix deploy >&2" + granted, shows: "was undone", prints: "kv:read"},
		line{typed: "wasmatrix app rollback guarded >&2" + granted, shows: "guarded.api kv=kv:write … release 1", prints: "kv:read"},
		line{typed: "wasmatrix app rollback guarded >&2" + granted, shows: "copy of release 2", prints: "kv:read"},
		line{typed: "V=2 wasmatrix deploy >&2" + granted, shows: "kv=kv:read → kv=kv:read,kv:write", prints: "kv:read kv:write"},
		line{typed: "wasmatrix app rollback guarded 1 >&2" + granted, prints: "kv:read kv:write"},
	)
}

// A release is in progress until the last request to an old instance has ended.
func TestSecondDeployWaitsForTheFirst(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.writes("wasmatrix.yaml", `app: busy
components:
  api: {module: actor.wasm, http: /busy, count: $N, args: [say, "Status: 200", say, "", say, open, tick, 500]}
`)
	u.types(line{typed: "N=1 wasmatrix deploy"})
	client := u.starts("exec curl -sN http://" + u.node.IP + ":8080/busy")
	client.Shows("open")
	first := u.starts("N=0 exec wasmatrix deploy --addr " + u.node.RPC() + " --token " + newToken(t, "kim"))
	first.Shows("waiting for instances")
	first.Type("\x03")
	first.Shows("the cluster finishes a release that it has begun")
	second := u.starts("N=2 wasmatrix deploy")
	second.Shows("kim is deploying release 2 of busy; waiting for that")
	u.types(line{typed: "wasmatrix update --count 2 busy.api", shows: "kim is deploying", code: 1})
	client.Type("\x03")
	second.Shows("Release 3 of busy is running.")
}

// workflowJob is a job of GitHub or GitLab.
type workflowJob struct {
	Script []string
	Steps  []struct {
		If, Run string
		Env     map[string]string
	}
}

// commands returns what a job runs after the installation. Secrets are variables of the shell.
// The steps with a condition are for SSH, which e2e/sshhosts tests.
func (j workflowJob) commands() string {
	all := j.Script
	for _, step := range j.Steps {
		if step.If != "" {
			continue
		}
		for name, value := range step.Env {
			all = append(all, "export "+name+"="+strings.NewReplacer("{{ secrets.", "", " }}", "").Replace(value))
		}
		if step.Run != "" && !strings.HasPrefix(step.Run, "go install") {
			all = append(all, step.Run)
		}
	}
	for n := range all {
		all[n] = strings.TrimSpace(all[n])
	}
	return strings.Join(all, " && ")
}

func TestExampleWorkflowsDeploy(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"github", "gitlab"} {
		var workflow struct {
			Plan, Deploy workflowJob
			Jobs         struct{ Plan, Deploy workflowJob }
		}
		raw, err := os.ReadFile("../../deploy/ci/" + name + ".yml")
		if err == nil {
			err = yaml.Unmarshal(raw, &workflow)
		}
		if err != nil {
			t.Fatal(err)
		}
		plan := workflow.Plan.commands() + workflow.Jobs.Plan.commands()
		deploy := workflow.Deploy.commands() + workflow.Jobs.Deploy.commands()
		u := newUser(t)
		u.writes("wasmatrix.yaml", "app: "+name+"\ncomponents:\n  site:\n    static: out\n    http: /"+name+
			"\n    build: mkdir -p out && echo hello >out/index.html")
		runner := away("export WASMATRIX_ADDR=" + u.node.IP +
			" CLUSTER_PLAN_TOKEN=$(cat viewer) CLUSTER_DEPLOY_TOKEN=$(cat operator); ")
		u.types(
			line{typed: "for r in viewer operator; do wasmatrix token create --quiet --name " + name + "-$r --role $r >$r; done"},
			line{typed: runner + plan, prints: "+ site This would be release 1 …"},
			line{typed: runner + "CLUSTER_DEPLOY_TOKEN=$(cat viewer); " + deploy, shows: "PERMISSION_DENIED", code: 1},
			line{typed: runner + deploy, prints: "+ site Release 1 …"},
			line{typed: runner + deploy, prints: name + " runs like this already …"},
			line{typed: "wasmatrix app releases " + name, shows: "1 succeeded … " + name + "-operator +site"},
		)
	}
}

// This runs before the parallel tests, because one of them also has a cluster for development.
func TestDevRebuildsAnApp(t *testing.T) {
	u := newUser(t)
	u.writes("src/page.sh", "echo first")
	u.writes("wasmatrix.yaml", `app: draft
components:
  site:
    static: out
    http: /
    build: mkdir -p out; sh src/page.sh >out/index.html; echo $$ >stamp
  worker:
    module: actor.wasm
    build: echo built >>worker.log
    watch: actor.wasm
    args: [say, working]
    secret: {DRAFT_A: a, DRAFT_B: b}
`)
	x := u.starts(away("DRAFT_A=one-value exec wasmatrix dev --no-open"))
	x.Shows("stamp changes with each build of site")
	x.Shows("the secret b has no value")
	u.types(line{typed: away("wasmatrix secret set b other-value")})
	x.Shows("worker | working")
	x.Shows("note: serving ")
	url := regexp.MustCompile(`serving (\S+)`).FindStringSubmatch(x.Screen())[1]

	u.writes("src/page.sh", "echo 'unexpected <b>' >&2; exit 1")
	x.Shows("wasmatrix.yaml:6:12: the build of site failed")
	u.types(line{typed: "curl -s " + url, prints: "first"})
	tab := browser.Start(t).Open(url, 800, 600)
	tab.Shows("the build of site failed", "unexpected <b>")
	u.writes("src/page.sh", "echo second")
	tab.Shows("second")

	u.types(line{typed: "echo '    cuont: 2' >>wasmatrix.yaml"})
	x.Shows(`did you mean "count"?`)
	u.types(line{typed: "sed -i s/cuont/count/ wasmatrix.yaml"})
	x.Shows("Release 3 of draft is running.")
	u.types(line{typed: "cat worker.log", prints: "built"})
	x.Type("\x03")
	if code := x.Exited(); code != 0 {
		t.Errorf("exit code %d\n%s", code, x.Screen())
	}
}
