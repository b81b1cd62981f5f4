//go:build all

package node

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	dto "github.com/prometheus/client_model/go"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/guest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

var update = flag.Bool("update", false, "update docs/reference/metrics.md")

// settled returns the node's metrics once all parts that have some are running, and further ones
// have appeared.
func (n *testNode) settled(further ...string) (text []byte, families map[string]*dto.MetricFamily) {
	n.t.Helper()
	deadline := time.Now().Add(time.Minute)
	for {
		text, families = n.scrape()
		missing := slices.DeleteFunc(append([]string{
			"wasmatrix_kv_replica_applied_index", "wasmatrix_messaging_clients", "wasmatrix_provider_up",
			"wasmatrix_cluster_nodes", "wasmatrix_http_requests_total", "wasmatrix_provider_call_seconds",
			"wasmatrix_sql_database_bytes",
		}, further...), func(name string) bool { return families[name] != nil })
		if len(missing) == 0 {
			return text, families
		}
		if time.Now().After(deadline) {
			n.t.Fatalf("these metrics did not appear: %v", missing)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// run starts count instances.
func (n *testNode) run(hash, name string, count int, args ...string) {
	n.t.Helper()
	req := &pb.StartInstanceRequest{Spec: &pb.InstanceSpec{
		Name: name, ModuleHash: hash, Args: args, MemoryLimitBytes: 1 << 20,
		RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_NEVER},
		Grants: []*pb.Grant{ // these create the groups of the replicated keys and databases
			{CapabilityId: "kv", ProviderType: "kv", Permissions: []string{"kv:read", "kv:write"}},
			{CapabilityId: "sql", ProviderType: "sql", Permissions: []string{"sql:read", "sql:write"}},
		},
	}}
	for range count {
		req.InstanceIds = append(req.InstanceIds, uuid.Must(uuid.NewV7()).String())
	}
	resp, err := n.client.StartInstance(n.t.Context(), req)
	if err != nil || len(resp.GetFailures()) > 0 {
		n.t.Fatalf("start %s: %v, %v", name, err, resp.GetFailures())
	}
}

// answer lets a guest answer an HTTP request.
func (n *testNode) answer(hash string) {
	n.t.Helper()
	resp, err := n.client.StartInstance(n.t.Context(), &pb.StartInstanceRequest{
		Spec:        &pb.InstanceSpec{Name: "web", ModuleHash: hash, Http: []*pb.HTTPRoute{{Path: "/web"}}},
		InstanceIds: []string{uuid.Must(uuid.NewV7()).String()},
	})
	if err != nil || len(resp.GetFailures()) > 0 {
		n.t.Fatalf("start a guest for HTTP requests: %v, %v", err, resp.GetFailures())
	}
	answer, err := http.Get("http://" + n.ingress + "/web?count")
	if err != nil {
		n.t.Fatal(err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		n.t.Fatalf("the guest answers with %s", answer.Status)
	}
}

// acceptWebSocket lets a guest accept a WebSocket, and close it.
func (n *testNode) acceptWebSocket(hash string) {
	n.t.Helper()
	resp, err := n.client.StartInstance(n.t.Context(), &pb.StartInstanceRequest{
		Spec:        &pb.InstanceSpec{Name: "live", ModuleHash: hash, Http: []*pb.HTTPRoute{{Path: "/live"}}},
		InstanceIds: []string{uuid.Must(uuid.NewV7()).String()},
	})
	if err != nil || len(resp.GetFailures()) > 0 {
		n.t.Fatalf("start a guest for WebSockets: %v, %v", err, resp.GetFailures())
	}
	conn, _, err := websocket.Dial(n.t.Context(), "ws://"+n.ingress+"/live", nil)
	if err != nil {
		n.t.Fatal(err)
	}
	if _, _, err := conn.Read(n.t.Context()); websocket.CloseStatus(err) != websocket.StatusNormalClosure {
		n.t.Fatalf("the WebSocket ends with %v", err)
	}
}

func (n *testNode) stop(name string) {
	n.t.Helper()
	if _, err := n.client.StopInstance(n.t.Context(), &pb.StopInstanceRequest{Refs: []string{name}}); err != nil {
		n.t.Fatal(err)
	}
}

func TestNodeMetrics(t *testing.T) {
	n := startNode(t)
	hash := n.push(guest.Actor(t))
	n.run(hash, "first", 1, "trap")
	n.run(n.push(guest.C(t, filepath.Join("..", "examples", "counter", "c", "main.c"))), "counting", 1)
	n.run(n.push(guest.C(t, filepath.Join("testdata", "table.c"))), "creating", 1)
	n.answer(n.push(guest.C(t, filepath.Join("..", "e2e", "testdata", "cgi.c"))))
	job := &pb.SendJobRequest{Name: "creating", Id: uuid.NewString()}
	if err := rpc.Retry(t.Context(), func(ctx context.Context) error {
		_, err := n.data.SendJob(ctx, job)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	n.acceptWebSocket(n.push(guest.C(t, filepath.Join("testdata", "websocket.c"), "-mexec-model=reactor")))
	text, families := n.settled("wasmatrix_ingress_websocket_closed_total", "wasmatrix_queue_jobs")
	n.stop("web")
	n.stop("live")

	t.Run("IncludeRequiredNames", func(t *testing.T) {
		for name, labels := range map[string][]string{ // required by the API
			"wasmatrix_instances": {"status"}, "wasmatrix_instance_crash_total": nil,
			"wasmatrix_capability_invocation_latency_seconds": nil,
			"wasmatrix_api_request_total":                     nil, "wasmatrix_api_request_latency_seconds": nil,
			"wasmatrix_node_agent_health": nil, "wasmatrix_raft_is_leader": nil,
		} {
			f := families[name]
			if f == nil {
				t.Errorf("metric %s is missing", name)
				continue
			}
			for _, label := range labels {
				if !slices.Contains(labelsOf(f), label) {
					t.Errorf("%s has the labels %v, want %s", name, labelsOf(f), label)
				}
			}
		}
		for _, name := range []string{"wasmatrix_raft_is_leader", "wasmatrix_node_agent_health"} {
			if v := families[name].GetMetric()[0].GetGauge().GetValue(); v != 1 {
				t.Errorf("%s is %v on a healthy leader, want 1", name, v)
			}
		}
	})
	t.Run("FollowPrometheusConventions", func(t *testing.T) {
		problems, err := promlint.New(bytes.NewReader(text)).Lint()
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range problems {
			t.Errorf("%s: %s", p.Metric, p.Text)
		}
	})
	t.Run("IncludeThoseOfAlertsAndDashboard", func(t *testing.T) {
		for _, file := range []string{"../deploy/prometheus/wasmatrix.rules.yml", "../deploy/grafana/wasmatrix.json"} {
			asks, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, name := range regexp.MustCompile(`\b(go|process)_[a-z_]+`).FindAllString(string(asks), -1) {
				if families[name] == nil {
					t.Errorf("%s uses %s, which does not exist", file, name)
				}
			}
		}
	})
	t.Run("AreDocumented", func(t *testing.T) {
		path := filepath.Join("..", "docs", "reference", "metrics.md")
		maps.Copy(families, certificateMetrics(t))
		want := reference(t, families)
		if *update {
			if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
			return
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != want {
			t.Errorf("%s does not match the node's metrics (%v); "+
				"update it with go test -tags all ./node -run Metrics -update. It should be:\n%s", path, err, want)
		}
	})
	t.Run("DontGrowWithInstances", func(t *testing.T) {
		n.stop("counting")
		before := series(n)
		for _, round := range []string{"one", "two", "three"} {
			n.run(hash, "crashing-"+round, 50, "trap")
			n.run(hash, "ending-"+round, 50, "exit", "0")
			n.run(hash, "stopped-"+round, 20, "forever")
			n.stop("stopped-" + round)
		}
		after := series(n)
		for name := range after {
			// The first call of a gRPC method adds a series. There are only a few methods, and ten
			// largest apps.
			if !before[name] && !strings.HasPrefix(name, "wasmatrix_memory_app") &&
				!strings.HasPrefix(name, "wasmatrix_api_request") {
				t.Errorf("running instances added the series %s", name)
			}
		}
		if len(after) > 500 {
			t.Errorf("%d series, want at most 500", len(after))
		}
		for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(20 * time.Millisecond) { // the last ones may still run
			_, families := n.scrape()
			crashes := families["wasmatrix_instance_crash_total"].GetMetric()[0].GetCounter().GetValue()
			running := valueOf(families["wasmatrix_instances"], fact.StatusName(pb.InstanceStatus_INSTANCE_STATUS_RUNNING))
			if crashes >= 151 && running == 0 {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("151 instances trapped and none runs, but %v crashes and %v running ones were counted", crashes, running)
			}
		}
	})
}

// series returns the names of all series that a node exports, without the buckets of histograms.
func series(n *testNode) map[string]bool {
	_, families := n.scrape()
	all := map[string]bool{}
	for name, f := range families {
		for _, m := range f.GetMetric() {
			all[fmt.Sprint(name, m.GetLabel())] = true
		}
	}
	return all
}

func valueOf(f *dto.MetricFamily, label string) float64 {
	for _, m := range f.GetMetric() {
		if m.GetLabel()[0].GetValue() == label {
			return m.GetGauge().GetValue()
		}
	}
	return -1
}

func labelsOf(f *dto.MetricFamily) []string {
	names := map[string]bool{}
	for _, m := range f.GetMetric() {
		for _, l := range m.GetLabel() {
			names[l.GetName()] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// chapters are the sections of the reference, with the prefixes of their metrics after wasmatrix_.
var chapters = []struct {
	title    string
	prefixes []string
}{
	{"The node", []string{"build_", "node_agent", "node_info", "certificate_"}},
	{"HTTP requests for guests", []string{"ingress_"}},
	{"The cluster, on the leader", []string{
		"cluster_", "data_", "backup_", "disk_", "recovery_", "node_losses", "placement_", "relocations_", "doubles_", "problems",
	}},
	{"Instances", []string{"instance", "memory_", "cpu_", "guest", "logbook_"}},
	{"Modules and compiled code", []string{"module", "compile"}},
	{"Capabilities and providers", []string{"capability_", "provider_", "kv_", "sql_", "queue_", "blob_", "messaging_"}},
	{"Raft", []string{"raft_"}},
	{"Gossip", []string{"gossip_"}},
	{"Sick hosts", []string{"health_"}},
	{"Reports and events", []string{"report", "witness_", "event"}},
	{"Journal", []string{"journal_"}},
	{"gRPC and HTTP", []string{"api_", "http_"}},
	{"etcd mirror", []string{"etcd_"}},
}

// reference returns the content of docs/reference/metrics.md.
func reference(t *testing.T, families map[string]*dto.MetricFamily) string {
	t.Helper()
	var b strings.Builder
	b.WriteString("# Metrics\n\n<!-- Generated by `go test -tags all ./node -run Metrics -update`. -->\n\n" +
		"Each node exposes its metrics for Prometheus at `/metrics` on its HTTP port. Other hosts\n" +
		"need [a token](http-api.md#metrics). See\n" +
		"[deploy/prometheus](../../deploy/prometheus) for a scrape configuration and alert rules,\n" +
		"[deploy/grafana](../../deploy/grafana) for a dashboard, and [alerts](prometheus-alerts.md) for what each alert means.\n\n" +
		"No metric has a label for single instances, so the number of series stays small. Counters start\n" +
		"at 0 with the process. The usual metrics of the Go runtime (`go_*`) and the process (`process_*`) are\n" +
		"also available.\n")
	left := slices.DeleteFunc(slices.Sorted(maps.Keys(families)), func(name string) bool {
		return !strings.HasPrefix(name, "wasmatrix_")
	})
	for _, c := range chapters {
		fmt.Fprintf(&b, "\n## %s\n\n| name | type | labels | unit | meaning |\n| --- | --- | --- | --- | --- |\n", c.title)
		left = slices.DeleteFunc(left, func(name string) bool {
			if !slices.ContainsFunc(c.prefixes, func(p string) bool { return strings.HasPrefix(name, "wasmatrix_"+p) }) {
				return false
			}
			f := families[name]
			labels := "none"
			if names := labelsOf(f); len(names) > 0 {
				labels = "`" + strings.Join(names, "`, `") + "`"
			}
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s |\n", name, strings.ToLower(f.GetType().String()), labels,
				unitOf(name), f.GetHelp())
			return true
		})
	}
	if len(left) > 0 {
		t.Errorf("these metrics are in no section of the reference: %v", left)
	}
	return b.String()
}

func unitOf(name string) string {
	for _, unit := range []string{"seconds", "bytes"} {
		if strings.HasSuffix(strings.TrimSuffix(name, "_total"), "_"+unit) {
			return unit
		}
	}
	return "none"
}
