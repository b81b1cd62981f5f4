package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// modules lists the built-in Ansible modules that the role may use.
var modules = []string{
	"ansible.builtin.apt", "ansible.builtin.assert", "ansible.builtin.command", "ansible.builtin.copy", "ansible.builtin.dnf",
	"ansible.builtin.include_tasks", "ansible.builtin.service_facts", "ansible.builtin.set_fact", "ansible.builtin.stat",
	"ansible.builtin.systemd", "ansible.builtin.template", "ansible.builtin.uri",
}

// keywords lists the other keys that a task may have.
var keywords = []string{"changed_when", "delay", "loop", "name", "register", "retries", "until", "when"}

func TestAnsibleTasksAreWellFormed(t *testing.T) {
	tasks := 0
	for _, name := range []string{"main", "update", "restart"} {
		file := "ansible/roles/wasmatrix/tasks/" + name + ".yml"
		withoutFacts := strings.ReplaceAll(read(t, file), "ansible_facts", "")
		if variable := regexp.MustCompile(`ansible_\w+`).FindString(withoutFacts); variable != "" {
			t.Errorf("%s uses %s, but Ansible stops making variables of facts; use ansible_facts", file, variable)
		}
		var all []map[string]any
		parseYAML(t, file, &all)
		for _, task := range all {
			tasks++
			used := 0
			for word := range task {
				switch {
				case slices.Contains(modules, word):
					used++
				case !slices.Contains(keywords, word):
					t.Errorf("%s: task %q has the key %s, which this test doesn't know", file, task["name"], word)
				}
			}
			if used != 1 || task["name"] == nil {
				t.Errorf("%s: task %q has %d modules, want a name and one module", file, task["name"], used)
			}
		}
	}
	if tasks < 10 {
		t.Errorf("only %d tasks found: does this test still read the right files?", tasks)
	}
	var plays []struct{ Hosts string }
	parseYAML(t, "ansible/playbook.yml", &plays)
	if len(plays) != 2 {
		t.Errorf("%d plays, want 2", len(plays))
	}
	// Every variable in the example inventory must have a default in the role.
	var defaults map[string]any
	parseYAML(t, "ansible/roles/wasmatrix/defaults/main.yml", &defaults)
	var inventory map[string]struct{ Vars map[string]any }
	parseYAML(t, "ansible/inventory.example.yml", &inventory)
	for name := range inventory["wasmatrix"].Vars {
		if _, known := defaults[name]; !known {
			t.Errorf("the inventory sets %s, but the role has no such variable", name)
		}
	}
}

func TestAnsibleUsesExistingCommands(t *testing.T) {
	reference, tasks := read(t, "../docs/reference/cli.md"), read(t, "ansible/roles/wasmatrix/tasks/restart.yml")
	commands := regexp.MustCompile(`argv: \[wasmatrix, (\w+), (\w+),(.*)\]`).FindAllStringSubmatch(tasks, -1)
	if len(commands) != 2 {
		t.Fatalf("%d commands found: does this test still read the role right?", len(commands))
	}
	for _, m := range commands {
		common, _, _ := strings.Cut(reference, "\n## wasmatrix ")
		_, section, found := strings.Cut(reference, "wasmatrix "+m[1]+" "+m[2])
		if !found {
			t.Errorf("docs/reference/cli.md has no wasmatrix %s %s", m[1], m[2])
		}
		for _, flag := range regexp.MustCompile(`--[a-z-]+`).FindAllString(m[3], -1) {
			if !strings.Contains(common+section, flag) {
				t.Errorf("wasmatrix %s %s has no %s", m[1], m[2], flag)
			}
		}
	}
}

func TestCloudInitUserDataIsValid(t *testing.T) {
	const file = "cloud-init/user-data.yaml"
	if !strings.HasPrefix(read(t, file), "#cloud-config\n") {
		t.Error("the first line must be #cloud-config")
	}
	var data struct {
		WriteFiles []struct{ Path, Permissions, Content string } `yaml:"write_files"`
		RunCmd     []string
	}
	parseYAML(t, file, &data)
	if len(data.WriteFiles) != 2 || len(data.RunCmd) != 1 {
		t.Fatalf("the user data writes %d files and runs %d commands, want two and one", len(data.WriteFiles), len(data.RunCmd))
	}
	// cloud-init runs commands with sh.
	if said, err := exec.Command("sh", "-n", "-c", data.RunCmd[0]).CombinedOutput(); err != nil {
		t.Errorf("syntax error in the command: %v\n%s", err, said)
	}
	if cloudInit, err := exec.LookPath("cloud-init"); err == nil {
		if said, err := exec.Command(cloudInit, "schema", "--config-file", file).CombinedOutput(); err != nil {
			t.Errorf("cloud-init schema: %v\n%s", err, said)
		}
	}
}

// parseYAML parses a YAML file.
func parseYAML(t *testing.T, file string, into any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(read(t, filepath.FromSlash(file))), into); err != nil {
		t.Fatalf("%s: %v", file, err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}
