//go:build all

package deploy

import (
	"os/exec"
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
