//go:build all

package sshhosts

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// deployFromCI runs the steps of the shipped workflows for a Node.js project, through one server.
func (w *world) deployFromCI(m *machine) {
	w.t.Helper()
	w.laptop.run(`cp -r /rig/notes .; cd notes; npm install --offline; printf 'DB_FILE=notes.db\nAPI_KEY=hush\n' >.env
		wasmatrix init; sed -i 's|http: /.*|http: notes.localhost/|' wasmatrix.yaml; wasmatrix deploy --env-file .env --timeout 5m
		ssh-keygen -q -t ed25519 -N '' -f ~/ci`)
	m.run("echo '" + w.laptop.run("cat ci.pub") + "' >ci.pub\n" +
		strings.ReplaceAll(w.fromManual("guide/ci.md", "Through SSH"), "10.0.0.11", m.private))
	token := func(flags string) string { return w.laptop.run("wasmatrix token create " + flags + " 2>/dev/null") }
	ci := runner{w, map[string]string{
		"WASMATRIX_ADDR": m.private, "CLUSTER_VERSION": "dev", "CLUSTER_SSH": "ci@" + m.public,
		"CLUSTER_KNOWN_HOSTS": w.laptop.run("ssh-keygen -F " + m.public), "CLUSTER_SSH_KEY": w.laptop.run("cat ci"),
		"CLUSTER_PLAN_TOKEN": token("--name plan --role viewer --app notes"), "number": "7",
		"CLUSTER_DEPLOY_TOKEN":  token("--name ci --role operator --app notes"),
		"CLUSTER_PREVIEW_TOKEN": token("--name previews --previews notes"),
	}}
	answers := func(host, want string) {
		w.t.Helper()
		got := shell(w.t, `curl -sS -H "Host: $1" "$2"`, host, m.public)
		must(w.t, rig.Want("the answer of "+host, strings.TrimSpace(got), want))
	}
	for _, greeting := range []string{"github", "gitlab"} {
		w.laptop.run("echo \"module.exports = '" + greeting + "'\" >notes/packages/greet/index.js")
		for _, job := range []string{"plan", "deploy"} {
			if greeting == "github" {
				ci.github("github.yml", job, "")
			} else {
				ci.gitlab(job)
			}
		}
		answers("notes.localhost", greeting+" https://notes.example.test  notes.db hush")
	}

	w.types("secret set test-key trial")
	w.types("app previews notes --public --plain DB_FILE --secret API_KEY=test-key")
	ci.github("github-previews.yml", "preview", "opened")
	const preview = "http://notes-7.localhost"
	answers("notes-7.localhost", "gitlab https://notes.example.test "+preview+" notes.db trial")
	w.types("deploy notes --preview 7 --set 'APP_URL=$WASMATRIX_URL/app'")
	answers("notes-7.localhost", "gitlab "+preview+"/app "+preview+" notes.db trial")
	ci.github("github-previews.yml", "preview", "closed")
	w.laptop.run("! wasmatrix app ls | grep notes-7")
	w.laptop.run("pkill -u runner")
}

// runner runs jobs on the laptop, as a new user in a fresh checkout. It has the binary already, so
// it skips actions and `go install`.
type runner struct {
	*world

	settings map[string]string // the variables and secrets of the repository
}

func (r runner) read(file string, into any) {
	r.t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "deploy", "ci", file))
	must(r.t, err)
	must(r.t, yaml.Unmarshal([]byte(strings.ReplaceAll(string(text), "APP: shop", "APP: notes")), into))
}

func (r runner) checkOut() {
	r.t.Helper()
	r.laptop.run(`pkill -u runner || true; rm -rf /home/runner; id runner || useradd runner; mkdir /home/runner
		cp -r notes /home/runner; cd /home/runner; rm -rf notes/{node_modules,.env,.wasmatrix}; chown -R runner .`)
}

func (r runner) step(script string, env map[string]string) {
	r.t.Helper()
	if strings.HasPrefix(script, "go install") || script == "" {
		return
	}
	cmd := r.laptop.command(`cd /home/runner/notes
		HOME=/home/runner setpriv --reuid runner --regid runner --clear-groups bash -ec "$STEP"`)
	cmd.Env = append(cmd.Env, "STEP="+script, "npm_config_offline=true")
	for name, value := range env {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	out, err := cmd.CombinedOutput()
	r.t.Logf("ci$ %s\n%s", script, out)
	must(r.t, err)
}

// expression matches the uses of variables, secrets and the number of a pull request.
var expression = regexp.MustCompile(`^\$\{\{ (?:vars|secrets|github\.event)\.(\w+) \}\}$`)

func (r runner) github(file, job, action string) {
	r.t.Helper()
	var workflow struct {
		Env  map[string]string
		Jobs map[string]struct {
			Steps []struct {
				If, Run string
				Env     map[string]string
			}
		}
	}
	r.read(file, &workflow)
	r.checkOut()
	conditions := map[string]bool{
		"": true, "vars.CLUSTER_SSH != ''": true,
		"github.event.action == 'closed'": action == "closed", "github.event.action != 'closed'": action != "closed",
	}
	for _, s := range workflow.Jobs[job].Steps {
		env := maps.Clone(workflow.Env)
		maps.Copy(env, s.Env)
		for name, value := range env {
			if used := expression.FindStringSubmatch(value); used != nil {
				env[name] = r.settings[used[1]]
			}
		}
		if holds, known := conditions[s.If]; !known {
			r.t.Fatalf("%s has the unknown condition %s", file, s.If)
		} else if holds {
			r.step(s.Run, env)
		}
	}
}

func (r runner) gitlab(name string) {
	r.t.Helper()
	type job struct {
		Before []string `yaml:"before_script"`
		Script []string
	}
	var pipeline struct{ Default, Plan, Deploy job }
	r.read("gitlab.yml", &pipeline)
	r.checkOut()
	env := maps.Clone(r.settings)
	env["CLUSTER_SSH_KEY"] = "/home/runner/key"
	must(r.t, os.WriteFile(r.laptop.path(env["CLUSTER_SSH_KEY"]), []byte(r.settings["CLUSTER_SSH_KEY"]), 0o644))
	jobs := map[string]job{"plan": pipeline.Plan, "deploy": pipeline.Deploy}
	lines := slices.Concat(pipeline.Default.Before[1:], jobs[name].Script)
	r.step(strings.Join(lines, "\n"), env)
}
