package deploy

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
)

const jobFile = "nomad/wasmatrix.nomad.hcl"

// jobSpec lists the attributes and blocks that each kind of block may contain, according to Nomad's
// documentation. It covers only the parts that are relevant for this job.
var jobSpec = map[string]struct{ attributes, blocks []string }{
	"": {nil, []string{"variable", "job"}},
	"variable": {
		[]string{"type", "default", "description"},
		nil,
	},
	"job": {
		[]string{"datacenters", "id", "name", "namespace", "node_pool", "priority", "region", "type"},
		[]string{"affinity", "constraint", "group", "meta", "reschedule", "spread", "update"},
	},
	"constraint": {[]string{"attribute", "operator", "value"}, nil},
	"update": {
		[]string{
			"auto_promote", "auto_revert", "canary", "health_check", "healthy_deadline", "max_parallel",
			"min_healthy_time", "progress_deadline", "stagger",
		},
		nil,
	},
	"group": {
		[]string{"count", "shutdown_delay"},
		[]string{
			"affinity", "constraint", "disconnect", "ephemeral_disk", "meta", "network", "reschedule", "restart",
			"service", "spread", "task", "update", "volume",
		},
	},
	"disconnect": {[]string{"lost_after", "reconcile", "replace", "stop_on_client_after"}, nil},
	"network":    {[]string{"hostname", "mode"}, []string{"dns", "port"}},
	"port":       {[]string{"host_network", "static", "to"}, nil},
	"restart":    {[]string{"attempts", "delay", "interval", "mode", "render_templates"}, nil},
	"service": {
		[]string{"address", "address_mode", "name", "on_update", "port", "provider", "tags", "task"},
		[]string{"check", "meta"},
	},
	"check": {
		[]string{
			"address_mode", "body", "failures_before_critical", "interval", "method", "name", "on_update", "path",
			"port", "protocol", "success_before_passing", "timeout", "type",
		},
		[]string{"check_restart", "header"},
	},
	"task": {
		[]string{"driver", "kill_signal", "kill_timeout", "leader", "shutdown_delay", "user"},
		[]string{
			"artifact", "config", "constraint", "env", "identity", "lifecycle", "logs", "meta", "resources", "restart",
			"service", "template", "volume_mount",
		},
	},
	"config": {[]string{"args", "command", "work_dir"}, nil}, // of raw_exec
	"template": {
		[]string{
			"change_mode", "change_signal", "data", "destination", "env", "error_on_missing_key", "once", "perms",
			"source", "splay",
		},
		[]string{"wait"},
	},
	"resources": {[]string{"cores", "cpu", "memory", "memory_max"}, nil},
}

// A test in e2e runs the job with a real Nomad, if it is installed.
func TestNomadJobMatchesSpecification(t *testing.T) {
	body := job(t)
	var walk func(kind string, body *hclsyntax.Body)
	walk = func(kind string, body *hclsyntax.Body) {
		spec := jobSpec[kind]
		for name, a := range body.Attributes {
			if !slices.Contains(spec.attributes, name) {
				t.Errorf("%s: %q blocks have no attribute %s", a.Range(), kind, name)
			}
		}
		for _, b := range body.Blocks {
			if _, known := jobSpec[b.Type]; !known || !slices.Contains(spec.blocks, b.Type) {
				t.Errorf("%s: %q blocks can't contain %s blocks", b.Range(), kind, b.Type)
			}
			walk(b.Type, b.Body)
		}
	}
	walk("", body)

	declared := map[string]bool{}
	for _, b := range body.Blocks {
		if b.Type == "variable" {
			declared[b.Labels[0]] = true
		}
	}
	problems := hclsyntax.VisitAll(body, func(n hclsyntax.Node) hcl.Diagnostics {
		e, refers := n.(*hclsyntax.ScopeTraversalExpr)
		if !refers || len(e.Traversal) < 2 {
			return nil
		}
		name, _ := e.Traversal[1].(hcl.TraverseAttr)
		if e.Traversal.RootName() == "var" && !declared[name.Name] {
			t.Errorf("%s: undeclared variable %s", e.Range(), name.Name)
		}
		return nil
	})
	if problems.HasErrors() {
		t.Error(problems)
	}
}

func TestNomadJobAllowsGracefulShutdown(t *testing.T) {
	content := read(t, jobFile)
	seconds := regexp.MustCompile(`(?s)kill_timeout += "30s".*"--drain-timeout", "25s"`)
	if !seconds.MatchString(content) {
		t.Error("kill_timeout must be 30s, the default maximum of Nomad clients, and --drain-timeout 25s")
	}
}

// Without lost_after, Nomad restarts the allocations of all clients that return after missed
// heartbeats. Nomad rejects it together with stop_on_client_after.
func TestNomadJobOutlastsMissedHeartbeats(t *testing.T) {
	block := regexp.MustCompile(`disconnect \{[^}]*`).FindString(read(t, jobFile))
	if !strings.Contains(block, "lost_after") || strings.Contains(block, "stop_on_client_after") {
		t.Errorf("the job needs a disconnect block with lost_after, and without stop_on_client_after: %q", block)
	}
}

// The job had 512 MiB, while its node planned with 80 % of the host.
func TestNomadJobAndItsNodeAgreeOnTheMemory(t *testing.T) {
	if !regexp.MustCompile(`(?s)"--max-memory", "[^"]*var\.memory.*\smemory += var\.memory\n`).MatchString(read(t, jobFile)) {
		t.Error("--max-memory and the task's memory must both come from the variable memory")
	}
}

func TestNomadJobUsesExistingFlags(t *testing.T) {
	reference := read(t, "../docs/reference/configuration.md")
	used := regexp.MustCompile(`"(--[a-z-]+)"`).FindAllStringSubmatch(read(t, jobFile), -1)
	if len(used) == 0 {
		t.Fatal("no flag found: does this test still read the job right?")
	}
	for _, m := range used {
		if !strings.Contains(reference, "`"+m[1]+"`") {
			t.Errorf("the job uses %s, which is not in docs/reference/configuration.md", m[1])
		}
	}
}

// Nomad's templates are Go's, with functions that read from Nomad.
func TestNomadJobJoinsIPv6Addresses(t *testing.T) {
	_, data, _ := strings.Cut(read(t, jobFile), "<<-EOT\n")
	data, _, found := strings.Cut(data, "EOT\n")
	if !found {
		t.Fatal("no template found: does this test still read the job right?")
	}
	type service struct {
		Address string
		Port    int
	}
	parsed, err := template.New("").Funcs(template.FuncMap{
		"nomadVar":     func(string) map[string]string { return map[string]string{"join_token": "TOKEN"} },
		"nomadService": func(string) []service { return []service{{"fd00::5", 7400}, {"10.0.0.6", 7400}} },
	}).Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	var env strings.Builder
	if err := parsed.Execute(&env, nil); err != nil {
		t.Fatal(err)
	}
	_, join, _ := strings.Cut(env.String(), "WASMATRIX_JOIN=")
	// With a port, an IPv6 address would need brackets.
	if want := "fd00::5,10.0.0.6"; strings.TrimSpace(join) != want {
		t.Errorf("nodes join %s, want %s", join, want)
	}
}

func job(t *testing.T) *hclsyntax.Body {
	t.Helper()
	file, problems := hclsyntax.ParseConfig([]byte(read(t, jobFile)), jobFile, hcl.InitialPos)
	if problems.HasErrors() {
		t.Fatal(problems)
	}
	return file.Body.(*hclsyntax.Body)
}
