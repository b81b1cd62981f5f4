//go:build all

package e2e

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	common "go.opentelemetry.io/proto/otlp/common/v1"
	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// span is a span that the collector received.
type span struct {
	*otlp.Span

	attributes map[string]string
	node       string // empty for spans of commands
}

func (s span) trace() string { return hex.EncodeToString(s.TraceId) }

// spans is a collector that accepts OTLP over gRPC.
type spans struct {
	collector.UnimplementedTraceServiceServer

	mu  sync.Mutex // guards all
	all []span
}

// collect starts a collector and returns its address.
func collect(t *testing.T) (*spans, string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &spans{}
	server := grpc.NewServer()
	collector.RegisterTraceServiceServer(server, s)
	served := make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	t.Cleanup(func() {
		server.Stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return s, l.Addr().String()
}

// Export implements the collector's service.
func (s *spans) Export(_ context.Context,
	req *collector.ExportTraceServiceRequest) (*collector.ExportTraceServiceResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, from := range req.GetResourceSpans() {
		process := texts(from.GetResource().GetAttributes())
		for _, scope := range from.GetScopeSpans() {
			for _, one := range scope.GetSpans() {
				attributes := texts(one.GetAttributes())
				attributes["service.name"] = process["service.name"]
				s.all = append(s.all, span{one, attributes, process["wasmatrix.node.name"]})
			}
		}
	}
	return &collector.ExportTraceServiceResponse{}, nil
}

func texts(attributes []*common.KeyValue) map[string]string {
	all := map[string]string{}
	for _, a := range attributes {
		all[a.GetKey()] = a.GetValue().GetStringValue()
	}
	return all
}

// path returns the spans from the root of a trace to this one, each as "NAME at NODE".
func (s *spans) path(to span) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var path []string
	for {
		name := to.GetName() + " at " + to.node
		if to.GetKind() == otlp.Span_SPAN_KIND_CLIENT {
			name = "call of " + name
		}
		path = append([]string{name}, path...)
		above := slices.IndexFunc(s.all, func(o span) bool {
			return string(o.SpanId) == string(to.ParentSpanId) &&
				o.trace() == to.trace()
		})
		if above < 0 {
			if len(to.ParentSpanId) > 0 {
				path = append([]string{"(missing)"}, path...)
			}
			return path
		}
		to = s.all[above]
	}
}

// find waits for a span and all its ancestors.
func (s *spans) find(t *testing.T, what string, wanted func(span) bool) (found span, path []string) {
	t.Helper()
	rig.Wait(t, "the span of "+what, 30*time.Second, func() error {
		s.mu.Lock()
		all := slices.Clone(s.all)
		s.mu.Unlock()
		n := slices.IndexFunc(all, wanted)
		if n < 0 {
			return fmt.Errorf("not found in %d spans", len(all))
		}
		found = all[n]
		if path = s.path(found); path[0] == "(missing)" {
			return fmt.Errorf("the path is %q", path)
		}
		return nil
	})
	return found, path
}

// at matches a span with this name and node, except client spans.
func at(node, name string) func(span) bool {
	return func(s span) bool {
		return s.GetName() == name && s.node == node && s.GetKind() != otlp.Span_SPAN_KIND_CLIENT
	}
}

// traced returns variables that make a cluster export its spans, without much delay.
func traced(addr string) []string {
	return []string{"OTEL_EXPORTER_OTLP_ENDPOINT=http://" + addr, "OTEL_EXPORTER_OTLP_PROTOCOL=grpc",
		"OTEL_BSP_SCHEDULE_DELAY=100"}
}

func TestTraceCoversAllNodesAndGuestCalls(t *testing.T) {
	t.Parallel()
	collected, addr := collect(t)
	c := product.New(t, "--log-level", "debug")
	c.Setenv(traced(addr)...)
	for n, name := range []string{"n1", "n2", "n3", "n4"} {
		if node := c.Node(name); n == 0 {
			node.Start("--label", "me="+name)
		} else {
			node.Start("--join", c.Nodes()[0].IP, "--label", "me="+name)
		}
		c.WaitFormed(n + 1)
		if n == 2 {
			waitVoters(t, c, 3)
		}
	}
	agent := c.Get("n4") // not a voter, so it has to fetch the module and call a remote key-value provider
	leader := c.Leader()
	asked := c.Followers()[0]
	if agent == leader || asked == agent {
		t.Fatal("n4 is a voter")
	}
	// An order that times out during a slow compilation ends before the spans of its last steps.
	started := asked.Run("--correlation-id", "deploy-7", "--name", "web", "--constraint", "me=n4", "--timeout", "2m",
		"--capability", "kv=kv:read,kv:write",
		caller(t), "--", "set", "a", "b", "get", "a", "forever")[0]
	if started.NodeName != agent.Name {
		t.Fatalf("the instance runs on %s", started.NodeName)
	}

	const start, order = "wasmatrix.v1.ControlPlaneService/StartInstance", "wasmatrix.v1.NodeAgentService/StartInstance"
	toLeader := []string{
		"wasmatrix run at ", "call of " + start + " at ", start + " at " + asked.Name,
		"call of " + start + " at " + asked.Name, start + " at " + leader.Name,
	}
	toAgent := append(slices.Clone(toLeader), "call of "+order+" at "+leader.Name, order+" at "+agent.Name)
	toStart := append(slices.Clone(toAgent), "start instance at "+agent.Name)
	traces := map[string]bool{}
	for _, want := range []struct {
		name, node string
		below      []string
	}{
		{"place", leader.Name, toLeader},
		{"journal", agent.Name, toAgent},
		{"witness", agent.Name, toAgent},
		{"fetch module", agent.Name, toStart},
		{"compile", agent.Name, toStart},
		{"instantiate", agent.Name, toStart},
	} {
		one, path := collected.find(t, want.name, at(want.node, want.name))
		if above := path[:len(path)-1]; !slices.Equal(above, want.below) {
			t.Errorf("the ancestors of %s are\n%s\nwant\n%s", want.name, strings.Join(above, "\n"),
				strings.Join(want.below, "\n"))
		}
		traces[one.trace()] = true
	}
	if len(traces) != 1 {
		t.Errorf("the start produced the traces %v, want one", traces)
	}

	one, _ := collected.find(t, "the start", at(agent.Name, "start instance"))
	for key, want := range map[string]string{
		"wasmatrix.instance.id": started.InstanceID, "wasmatrix.instance.name": "web",
		"wasmatrix.module.hash": started.ModuleHash, "service.name": "wasmatrix",
	} {
		if one.attributes[key] != want {
			t.Errorf("attribute %s is %q, want %q", key, one.attributes[key], want)
		}
	}
	for _, n := range []*rig.Node{asked, leader, agent} {
		served, _ := collected.find(t, "the request at "+n.Name,
			at(n.Name, map[bool]string{true: order, false: start}[n == agent]))
		if served.attributes["wasmatrix.correlation_id"] != "deploy-7" {
			t.Errorf("the span on %s has the correlation id %q", n.Name, served.attributes["wasmatrix.correlation_id"])
		}
		if !slices.ContainsFunc(strings.Split(n.Log(), "\n"), func(line string) bool {
			return strings.Contains(line, "correlation_id=deploy-7") &&
				strings.Contains(line, "trace_id="+one.trace()) && strings.Contains(line, "span_id=")
		}) {
			t.Errorf("no log line of %s has the correlation id and trace %s", n.Name, one.trace())
		}
	}
	rig.Wait(t, "the start event", 10*time.Second, func() error {
		for _, e := range asked.Events() {
			if e.Type == "instance.started" && e.InstanceID == started.InstanceID {
				return rig.Want("the correlation id", e.Details["correlation_id"], "deploy-7")
			}
		}
		return errors.New("not found")
	})

	// A guest's call has its own trace, which covers the remote node and links to the start.
	waitPrinted(t, asked, started.InstanceID, "set a", 0)
	call, path := collected.find(t, "the call", at(agent.Name, "kv set"))
	if len(path) != 1 || call.trace() == one.trace() {
		t.Errorf("the path of a guest's call is %q, want a separate trace", path)
	}
	if len(call.GetLinks()) != 1 || hex.EncodeToString(call.GetLinks()[0].GetTraceId()) != one.trace() {
		t.Errorf("the call links to %v, want the start", call.GetLinks())
	}
	if call.attributes["wasmatrix.instance.id"] != started.InstanceID || call.attributes["wasmatrix.capability.id"] != "kv" {
		t.Errorf("the call has the attributes %v", call.attributes)
	}
	served, path := collected.find(t, "the call on the provider's node", func(s span) bool {
		return s.GetName() == "kv set" && s.node != agent.Name && s.trace() == call.trace()
	})
	const invoke = "wasmatrix.v1.NodeAgentService/InvokeCapability at "
	if want := []string{"kv set at n4", "call of " + invoke + "n4", invoke + served.node,
		"kv set at " + served.node}; !slices.Equal(path, want) {
		t.Errorf("the path of the remote call is %q, want %q", path, want)
	}
}

// Without configuration, nodes don't even connect to the default address of a collector.
func TestTracingIsOffByDefault(t *testing.T) {
	t.Parallel()
	var connections atomic.Int32
	watch := func(addr string) net.Addr {
		l, err := net.Listen("tcp", addr)
		if err != nil {
			t.Skipf("the default port of collectors is in use: %v", err)
		}
		t.Cleanup(func() { _ = l.Close() })
		go func() { // ends with the listener
			for {
				conn, err := l.Accept()
				if err != nil {
					return
				}
				connections.Add(1)
				_ = conn.Close()
			}
		}()
		return l.Addr()
	}
	off := watch("127.0.0.1:0").String()
	for name, vars := range map[string][]string{
		"no variables": nil,
		"disabled":     append(traced(off), "OTEL_SDK_DISABLED=true"),
		"no exporter":  append(traced(off), "OTEL_TRACES_EXPORTER=none"),
	} {
		if vars == nil {
			watch("127.0.0.1:4317")
			watch("127.0.0.1:4318")
		}
		c := product.New(t)
		c.Setenv(vars...)
		c.Node("n1").Start()
		c.WaitFormed(1)
		n := c.Get("n1")
		n.Run(actor(t), "--", "exit", "0")
		if code := n.Leave(30 * time.Second); code != 0 { // exiting would flush pending spans
			t.Errorf("%s: exit code %d", name, code)
		}
		if got := connections.Load(); got != 0 {
			t.Errorf("%s: %d connections", name, got)
		}
	}
}
