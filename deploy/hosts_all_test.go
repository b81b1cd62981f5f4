//go:build all

package deploy

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestAnsibleAcceptsThePlaybook(t *testing.T) {
	ansible := program(t, "ansible-playbook")
	cmd := exec.Command(ansible, "-i", "inventory.example.yml", "--syntax-check", "playbook.yml")
	cmd.Dir = "ansible"
	if said, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("ansible-playbook --syntax-check: %v\n%s", err, said)
	}
}

func TestAnsibleAsksIPv6Nodes(t *testing.T) {
	ansible := program(t, "ansible")
	for bind, want := range map[string]string{
		"fd00::5": "http://[fd00::5]:7402/readyz", "10.0.0.5": "http://10.0.0.5:7402/readyz",
	} {
		cmd := exec.Command(ansible, "localhost", "-m", "debug", "-a", "msg={{ wasmatrix_ready_url }}",
			"-e", "@roles/wasmatrix/vars/main.yml", "-e", "wasmatrix_bind="+bind)
		cmd.Dir = "ansible"
		if said, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(said), `"`+want+`"`) {
			t.Errorf("want %s, got %v\n%s", want, err, said)
		}
	}
}

func TestAnsibleTurnsOnHTTPSOnlyWithAnAddress(t *testing.T) {
	ansible := program(t, "ansible")
	for email, want := range map[string]bool{"me@example.com": true, "": false} {
		cmd := exec.Command(ansible, "localhost", "-m", "debug", "-e", "@roles/wasmatrix/defaults/main.yml",
			"-a", "msg={{ lookup('template', 'roles/wasmatrix/templates/wasmatrix.yaml.j2') }}",
			"-e", "wasmatrix_bind=10.0.0.5 wasmatrix_acme_email="+email)
		cmd.Dir = "ansible"
		said, err := cmd.CombinedOutput()
		on := strings.Contains(string(said), "ingress-acme: "+email)
		if err != nil || !strings.Contains(string(said), "bind: 10.0.0.5") || on != want {
			t.Errorf("with the address %q: %v\n%s", email, err, said)
		}
	}
}

// hostProgram stands in for wasmatrix and systemctl on a host whose files are beside it.
const hostProgram = `#!/bin/sh
cd "$(dirname "$0")"
case "$1 $2" in
"node drain") echo drain >>calls; ! rm fails 2>/dev/null ;;
"node resume") echo resume >>calls ;;
restart*) echo restart >>calls; touch socket ;;
show*) printf 'LoadState=loaded\nActiveState=active\n' ;;
esac
`

// Only the run that had installed a package knew of the restart. If that run failed, the next one
// reported success, with all nodes on the old version, and one of them drained.
func TestAnsibleFinishesAnInterruptedUpgrade(t *testing.T) {
	ansible, host := program(t, "ansible-playbook"), t.TempDir()
	ready := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer ready.Close()
	for _, name := range []string{"socket", "fails", "systemctl", "wasmatrix"} { // the node starts first
		if err := os.WriteFile(filepath.Join(host, name), []byte(hostProgram), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	settings, err := json.Marshal(map[string]any{
		"ansible_become": false, "ansible_connection": "local", "ansible_python_interpreter": "{{ ansible_playbook_python }}",
		"wasmatrix_ready_url": ready.URL, "wasmatrix_socket": filepath.Join(host, "socket"),
		"wasmatrix_read_at_start": []string{filepath.Join(host, "wasmatrix")},
	})
	if err != nil {
		t.Fatal(err)
	}
	for run, want := range []string{"drain", "drain,drain,restart,resume", "drain,drain,restart,resume"} {
		cmd := exec.CommandContext(t.Context(), ansible, "-i", "inventory.example.yml", "--limit", "host-5", "-e", string(settings),
			"--start-at-task", "Update the node", "playbook.yml")
		cmd.Dir = "ansible"
		cmd.Env = append(os.Environ(), "PATH="+host+":"+os.Getenv("PATH"), "ANSIBLE_GATHERING=explicit", "no_proxy=*")
		said, err := cmd.CombinedOutput()
		calls, _ := os.ReadFile(filepath.Join(host, "calls")) // there may be none
		if got := strings.Join(strings.Fields(string(calls)), ","); got != want || (err != nil) != (run == 0) {
			t.Fatalf("after run %d, the calls are %q, want %q: %v\n%s", run+1, got, want, err, said)
		}
	}
}
