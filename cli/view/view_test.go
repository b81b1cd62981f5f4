package view

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/charmbracelet/x/ansi"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/clitest"
	"github.com/wasmatrix/wasmatrix/cli/output"
)

// sampleTables prints a small cluster whose values are hard to fit: long names and errors, wide
// characters, escape sequences.
func sampleTables(now time.Time) map[string]func(io.Writer) error {
	ago := func(d time.Duration) *time.Time { t := now.Add(-d); return &t }
	code := int32(3)
	web := api.Instance{
		InstanceID: "01930000-0000-7000-8000-000000000001", Name: "web", NodeID: "5d4c", NodeName: "host-5", Status: "running",
		ModuleHash:    "sha256:ab12",
		RestartPolicy: api.RestartPolicy{PolicyType: "on_failure", MaxRetries: 3, BackoffSeconds: 1.5},
		Durability:    "local", CreatedAt: ago(90 * time.Second), StartedAt: ago(time.Minute), Generation: 1,
		Args: []string{"-v", "two words"}, MemoryLimitBytes: 64 << 20, CPUMillicores: 250, CPUHard: true,
		Fuel: 5_000_000_000, RunTimeoutSeconds: 90.5, Constraints: map[string]string{"zone": "b", "disk": "ssd"},
		Usage: api.Usage{CPUSeconds: 83.0456, CPUUsedCores: 0.987, Fuel: 1_234_567_890, MemoryBytes: 3 << 20, MemoryPeakBytes: 5 << 20},
	}
	worker := web
	worker.InstanceID, worker.Name = "01930000-0002-7000-8000-000000000002", "a-longer-name"
	worker.Status, worker.NodeName = "crashed", "n"
	worker.Usage.MemoryBytes, worker.Usage.CPUUsedCores = 0, 0
	worker.CreatedAt, worker.FinishedAt, worker.Restarts, worker.ExitCode = ago(50*time.Hour), ago(time.Hour), 12, &code
	worker.LastError = "exit code 3\x1b[31m\nand then some more that is far too long to be shown in one line of a table"
	wide := worker
	wide.InstanceID, wide.Name, wide.Status = "01930000-0003-7000-8000-000000000003", "宽宽宽", "restarting"
	job := web
	job.InstanceID, job.Name = "01930000-0004-7000-8000-000000000004", "nightly"
	job.RestartPolicy = api.RestartPolicy{PolicyType: "on_schedule"}
	job.Schedule = "CRON_TZ=Europe/Berlin 30 4 * * *"
	next := now.Add(5*time.Hour + 30*time.Minute)
	job.ScheduledRuns = api.ScheduledRuns{
		NextAt: &next, LastDueAt: ago(time.Hour), LastStartedAt: ago(time.Hour), LastFinishedAt: ago(50 * time.Minute),
		LastResult: "failed", LastError: "exit code 3", Succeeded: 7, Failed: 2, Skipped: 1,
	}
	p50, p99 := 0.0000123, 0.0345
	kv := api.Provider{
		ProviderID: "kv", ProviderType: "kv", Backend: "raft:", State: "running", Nodes: []string{"b", "host-5"}, Version: "v1",
		Calls: api.CallRates{CallsPerSecond: 1234.5, ErrorsPerSecond: 0.25, LatencyP50Seconds: &p50, LatencyP99Seconds: &p99},
	}
	idle := api.Provider{
		ProviderID: "mail", ProviderType: "http", Backend: "direct:", State: "failing",
		Failures: map[string]string{"b": "no route to host"},
	}
	return map[string]func(io.Writer) error{
		"instances": func(w io.Writer) error { return InstanceTable(w, []api.Instance{web, worker, wide}, now) },
		"scheduled": func(w io.Writer) error { return InstanceTable(w, []api.Instance{web, job}, now) },
		"job":       func(w io.Writer) error { return InstanceFields(w, job) },
		"nothing":   func(w io.Writer) error { return InstanceTable(w, nil, now) },
		"instance":  func(w io.Writer) error { return InstanceFields(w, web) },
		"crashed":   func(w io.Writer) error { return InstanceFields(w, worker) },
		"members": func(w io.Writer) error {
			return MemberTable(w, []api.Member{
				{
					Name: "host-5", Role: "leader", State: "alive", Instances: 12, GossipAddr: "10.0.0.5:7400",
					RPCAddr: "10.0.0.5:7401", HTTPAddr: "10.0.0.5:7402", Version: "v1", Labels: map[string]string{"disk": "ssd"},
				},
				{
					Name: "b", Role: "agent", State: "draining", GossipAddr: "10.0.0.16:7400", RPCAddr: "10.0.0.16:7401",
					HTTPAddr: "10.0.0.16:7402", Version: "v1",
				},
			})
		},
		"load": func(w io.Writer) error {
			return LoadTable(w, []api.Member{
				{
					Name: "host-5", Role: "leader", State: "alive", Instances: 12, MaxInstances: 10_000,
					CommittedMemoryBytes: 768 << 20, MaxMemoryBytes: 6 << 30, CommittedCPUMillicores: 1250, MaxCPUMillicores: 2000,
					Labels: map[string]string{"disk": "ssd"},
					Vitals: &api.Vitals{CPUUsedCores: 0.034, CPUCores: 2, ResidentBytes: 90 << 20, UpSeconds: 90061, Starts: 40, Crashes: 3},
				},
				{Name: "b", Role: "agent", State: "dead", MaxInstances: 100, MaxMemoryBytes: 1 << 30},
			})
		},
		"providers": func(w io.Writer) error { return ProviderTable(w, []api.Provider{kv, idle}) },
		"provider":  func(w io.Writer) error { return ProviderFields(w, kv) },
		"status": func(w io.Writer) error {
			return StatusFields(w, api.Status{
				ClusterID: "c-1", ClusterName: "paris", Leader: api.Leader{NodeID: "5d4c", Name: "host-5"}, Term: 4,
				Recovering: true, MissingNodes: []string{"b"},
				Voters: []string{"b", "host-5"}, Members: api.MemberCounts{Alive: 2, Left: 1},
				Instances: map[string]uint32{"stopped": 2, "running": 5}, Version: "v1",
			})
		},
		"modules": func(w io.Writer) error {
			return ModuleTable(w, []api.Module{
				{
					ModuleHash: "sha256:" + strings.Repeat("ab", 32), SizeBytes: 156 << 10, Kind: "component", Nodes: []string{"b", "host-5"},
					Instances: 3, LiveInstances: 2, StoredAt: ago(time.Hour),
				},
				{ModuleHash: "sha256:" + strings.Repeat("cd", 32), Instances: 1, LiveInstances: 1},
			}, now)
		},
		"event": func(w io.Writer) error {
			return Event(w, api.Event{
				Time: &now, Type: "instance.crashed", InstanceID: web.InstanceID, Name: "web",
				Details: map[string]string{"exit_code": "3", "error": "a\nb"},
			})
		},
	}
}

func TestTablesMatchGoldenFiles(t *testing.T) {
	for name, show := range sampleTables(clitest.Now) {
		t.Run(name, func(t *testing.T) {
			var out bytes.Buffer
			if err := show(&out); err != nil {
				t.Fatal(err)
			}
			clitest.Golden(t, filepath.Join("testdata", name+".golden"), out.Bytes())
		})
	}
}

func TestTablesFitTheTerminal(t *testing.T) {
	for name, show := range sampleTables(clitest.Now) {
		if name == "event" || name == "instance" || name == "crashed" || name == "status" { // these are not tables
			continue
		}
		for _, width := range []int{200, 80, 60} {
			t.Run(fmt.Sprintf("%s/%d", name, width), func(t *testing.T) {
				var out bytes.Buffer
				if err := show(output.Screen{Writer: &out, Width: width}); err != nil {
					t.Fatal(err)
				}
				for line := range strings.Lines(out.String()) {
					if got := ansi.StringWidth(strings.TrimSuffix(line, "\n")); got > width {
						t.Errorf("%d columns: %s", got, line)
					}
				}
				clitest.Golden(t, filepath.Join("testdata", fmt.Sprintf("%s-%d.golden", name, width)), out.Bytes())
			})
		}
	}
}

func TestOnlyStatesAreColored(t *testing.T) {
	for _, name := range []string{"instances", "crashed", "event"} {
		var bare, painted bytes.Buffer
		if err := sampleTables(clitest.Now)[name](&bare); err != nil {
			t.Fatal(err)
		}
		if err := sampleTables(clitest.Now)[name](output.Screen{Writer: &painted, Color: true}); err != nil {
			t.Fatal(err)
		}
		if got := ansi.Strip(painted.String()); got != bare.String() {
			t.Errorf("%s: without colors the output is\n%s\nwant\n%s", name, got, bare.String())
		}
		if !strings.Contains(painted.String(), output.Red) {
			t.Errorf("%s: the crashed state is not red:\n%s", name, painted.String())
		}
	}
}

// Names, labels and errors come from other nodes and from guests.
func TestTablesAndFieldsAreSafeForATerminal(t *testing.T) {
	text := ""
	for s := range clitest.Hostile {
		text += s
	}
	now := time.Now()
	instance := api.Instance{
		InstanceID: text, Name: text, NodeName: text, NodeID: text, Status: text, LastError: text, Durability: text,
	}
	member := api.Member{Name: text, Role: text, State: text, RPCAddr: text, Labels: map[string]string{text: text}, Version: text}
	module := api.Module{ModuleHash: text, Nodes: []string{text}}
	provider := api.Provider{ProviderID: text, State: text, Nodes: []string{text}, Failures: map[string]string{text: text}}
	for name, show := range map[string]func(io.Writer) error{
		"ps":               func(w io.Writer) error { return InstanceTable(w, []api.Instance{instance}, now) },
		"inspect":          func(w io.Writer) error { return InstanceFields(w, instance) },
		"members":          func(w io.Writer) error { return MemberTable(w, []api.Member{member}) },
		"members --load":   func(w io.Writer) error { return LoadTable(w, []api.Member{member}) },
		"status":           func(w io.Writer) error { return StatusFields(w, api.Status{ClusterName: text, Voters: []string{text}}) },
		"provider ls":      func(w io.Writer) error { return ProviderTable(w, []api.Provider{provider}) },
		"provider inspect": func(w io.Writer) error { return ProviderFields(w, provider) },
		"raft ls":          func(w io.Writer) error { return RaftTable(w, []RaftServer{{Name: text, State: text}}, 1) },
		"module ls":        func(w io.Writer) error { return ModuleTable(w, []api.Module{module}, now) },
		"events": func(w io.Writer) error {
			return Event(w, api.Event{Type: text, InstanceID: text, Name: text, Details: map[string]string{text: text}})
		},
	} {
		var out bytes.Buffer
		if err := show(output.Screen{Writer: &out, Width: 10_000, Color: true, Terminal: true}); err != nil {
			t.Fatal(err)
		}
		control := func(r rune) bool { return unicode.IsControl(r) && r != '\n' }
		if at := strings.IndexFunc(out.String(), control); at >= 0 {
			t.Errorf("%s prints %q", name, out.String()[at:])
		}
	}
}
