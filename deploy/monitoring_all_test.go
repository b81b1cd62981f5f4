//go:build all

package deploy

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestPrometheusAcceptsRulesAndConfiguration(t *testing.T) {
	promtool := program(t, "promtool")
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(filepath.Dir(rulesFile))); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"wasmatrix-ca.pem", "wasmatrix.token"} { // the user creates them
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, args := range [][]string{
		{"check", "rules", "--lint=all", "--lint-fatal", filepath.Base(rulesFile)},
		{"check", "config", "--lint=all", "--lint-fatal", "prometheus.yml"},
		{"test", "rules", "wasmatrix.rules.test.yml"},
	} {
		cmd := exec.Command(promtool, args...)
		cmd.Dir = dir
		if said, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, said)
		}
	}
}

// promtool can only check rules, so put each expression into a rule.
func TestDashboardExpressionsAreValid(t *testing.T) {
	promtool := program(t, "promtool")
	type rule struct {
		Record string `json:"record"`
		Expr   string `json:"expr"`
	}
	var rules []rule
	for expr := range expressions(t) {
		rules = append(rules, rule{fmt.Sprintf("dashboard:%d", len(rules)), expr})
	}
	groups := []any{map[string]any{"name": "dashboard", "rules": rules}}
	raw, err := json.Marshal(map[string]any{"groups": groups}) // JSON is valid YAML
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "rules.yml")
	if err := os.WriteFile(path, raw, 0o600); err != nil {
		t.Fatal(err)
	}
	if said, err := exec.Command(promtool, "check", "rules", path).CombinedOutput(); err != nil {
		t.Errorf("promtool check rules: %v\n%s", err, said)
	}
}
