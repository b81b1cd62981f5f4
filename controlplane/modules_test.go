//go:build all

package controlplane

import (
	"bytes"
	"cmp"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// moduleCluster is a set of real agents, all of them voters. This node leads them without being one
// of them.
type moduleCluster struct {
	rig.Cluster

	t       *testing.T
	agents  []*moduleAgent
	catalog pb.CatalogServiceClient
	log     *syncBuffer
	window  time.Duration // Config.RecoveryWindow
	round   time.Duration

	mu      sync.Mutex // guards all below
	voters  []string
	changed chan struct{}
}

func (c *moduleCluster) Voters() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.voters
}

func (c *moduleCluster) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

func (c *moduleCluster) setVoters(ids ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.voters = ids
	close(c.changed)
	c.changed = make(chan struct{})
}

// newModuleCluster starts agents, and a leader that constantly checks their modules.
func newModuleCluster(t *testing.T, names ...string) *moduleCluster {
	t.Helper()
	c, peers := &moduleCluster{t: t, log: &syncBuffer{}, voters: names, changed: make(chan struct{})}, newPeers(t)
	for _, name := range names {
		a := newModuleAgent(t, name, peers)
		c.agents = append(c.agents, a)
		c.Nodes = append(c.Nodes, cluster.Member{NodeID: name, Name: name, RPCAddr: a.addr, State: "alive"})
	}
	return c
}

// lead starts a leader. It learns only what the agents run at this moment, as they send no reports.
func (c *moduleCluster) lead() *Server {
	c.t.Helper()
	s := New(Config{
		NodeID: "me", NodeName: "me", ModuleRound: cmp.Or(c.round, keepModules/40), RecoveryWindow: cmp.Or(c.window, time.Minute),
		Log: slog.New(slog.NewTextHandler(c.log, nil)),
	}, c, raftfsm.New(), newPeers(c.t), rig.DiscardEvents{})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	server := rpc.NewServer(rpc.ServerConfig{})
	s.Register(server)
	c.catalog = pb.NewCatalogServiceClient(rig.DialServed(c.t, server))
	c.t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			c.t.Error(err)
		}
	})
	return s
}

func (a *moduleAgent) path(hash string) string {
	return filepath.Join(a.dir, strings.TrimPrefix(hash, "sha256:")+".wasm")
}

func (a *moduleAgent) put(module []byte) (hash string) {
	a.t.Helper()
	hash = string(modulestore.Sum(module))
	if err := os.WriteFile(a.path(hash), module, 0o600); err != nil {
		a.t.Fatal(err)
	}
	return hash
}

func (a *moduleAgent) holds(hash string) bool {
	_, err := os.Stat(a.path(hash))
	return err == nil
}

// lose deletes a module behind the agent's back.
func (a *moduleAgent) lose(hash string) {
	a.t.Helper()
	if err := os.Remove(a.path(hash)); err != nil {
		a.t.Fatal(err)
	}
}

func (a *moduleAgent) start(hash string, args ...string) (id string) {
	a.t.Helper()
	id = uuid.Must(uuid.NewV7()).String()
	resp, err := a.client.StartInstance(a.t.Context(), &pb.NodeAgentServiceStartInstanceRequest{
		Fence: &pb.Fence{LeaderId: "before"}, Orders: []*pb.StartOrder{{InstanceId: id, Generation: 1}},
		Spec: &pb.InstanceSpec{
			Name: "web", ModuleHash: hash, Args: args, MemoryLimitBytes: 4 << 20,
			RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_NEVER},
		},
	})
	if err != nil || len(resp.GetInstances()) != 1 {
		a.t.Fatalf("start: %v, %v", resp, err)
	}
	return id
}

// syncBuffer is a log that can be read while it is written.
type syncBuffer struct {
	mu  sync.Mutex // guards buf
	buf bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *syncBuffer) count(s string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Count(b.buf.String(), s)
}

// always checks for a while that holds stays true.
func always(t *testing.T, what string, over time.Duration, holds func() bool) {
	t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(over); time.Now().Before(end); <-tick.C {
		if !holds() {
			t.Fatalf("not any more: %s", what)
		}
	}
}

func actor(t *testing.T) []byte {
	t.Helper()
	module, err := os.ReadFile(guest.Actor(t))
	if err != nil {
		t.Fatal(err)
	}
	return module
}

func TestMissingModulesAreRestoredOnVotersAndAgents(t *testing.T) {
	c := newModuleCluster(t, "n1", "n2", "n3")
	one, two, three := c.agents[0], c.agents[1], c.agents[2]
	live := one.put(actor(t))
	one.start(live, "forever")
	ended := two.put(append(actor(t), 0, 3, 1, 'x', 'y')) // made different by an additional section
	two.start(ended, "exit", "0")
	c.lead()
	all := func(hash string) func() bool {
		return func() bool { return one.holds(hash) && two.holds(hash) && three.holds(hash) }
	}
	eventually(t, "all voters to have the module of a live instance", all(live))
	eventually(t, "all voters to have the module of an ended instance", all(ended))
	one.lose(live)
	three.lose(live)
	three.lose(ended)
	eventually(t, "the module of a live instance to be restored on its agent and a voter", all(live))
	eventually(t, "the module of an ended instance to be restored on a voter", all(ended))
	always(t, "they keep the referenced modules", 3*keepModules, func() bool { return all(live)() && all(ended)() })
}

func TestAgentThatIsNoVoterHoldsOnlyModulesItRuns(t *testing.T) {
	c := newModuleCluster(t, "n1", "n2")
	voter, other := c.agents[0], c.agents[1]
	c.setVoters("n1")
	runs := other.put(actor(t))
	other.start(runs, "forever")
	not := voter.put(append(actor(t), 0, 3, 1, 'x', 'y'))
	voter.start(not, "forever")
	c.lead()
	eventually(t, "the voter's copy", func() bool { return voter.holds(runs) })
	other.lose(runs)
	eventually(t, "the agent's own copy", func() bool { return other.holds(runs) })
	if other.holds(not) {
		t.Fatal("an agent fetched a module that it does not run")
	}
}

// If no voter has a module because nothing references it, a node that starts it by hash gets it
// from a node that has it.
func TestModuleIsFetchedFromANodeThatIsNoVoter(t *testing.T) {
	c := newModuleCluster(t, "n1", "n2")
	c.setVoters("n1")
	hash := c.agents[1].put(actor(t))
	s := c.lead()
	eventually(t, "the leader to know which nodes have the module", func() bool {
		l, err := s.leading()
		return err == nil && slices.ContainsFunc(l.modules.Sources(&pb.InstanceSpec{ModuleHash: hash}, nil),
			func(from *pb.ModuleSource) bool {
				return from.GetNodeId() == "n2"
			})
	})
}

func TestNewVoterGetsModulesBeforeTheNextRound(t *testing.T) {
	c := newModuleCluster(t, "n1", "n2")
	hash := c.agents[0].put(actor(t))
	c.agents[0].start(hash, "forever")
	c.setVoters("n1")
	c.round = time.Hour
	c.lead()
	// most likely after the first round
	time.AfterFunc(keepModules/2, func() { c.setVoters("n1", "n2") })
	eventually(t, "the new voter's copy", func() bool { return c.agents[1].holds(hash) })
}

func TestUnreferencedModuleIsDeletedFromAllNodes(t *testing.T) {
	c := newModuleCluster(t, "n1", "n2")
	one, two := c.agents[0], c.agents[1]
	referenced := one.put(actor(t))
	one.start(referenced, "forever")
	unreferenced := one.put([]byte("anything"))
	two.put([]byte("anything"))
	c.lead()
	began := time.Now()
	eventually(t, "the unreferenced module to be deleted",
		func() bool { return !one.holds(unreferenced) && !two.holds(unreferenced) })
	if took := time.Since(began); took < keepModules/2 {
		t.Fatalf("it went after %s", took)
	}
	if !one.holds(referenced) || !two.holds(referenced) {
		t.Fatal("the referenced module was deleted too")
	}
}

// secretive is an agent that lists its modules but not its instances.
type secretive struct {
	pb.UnimplementedModuleServiceServer
}

func (secretive) KeepModules(context.Context, *pb.KeepModulesRequest) (*pb.KeepModulesResponse, error) {
	return &pb.KeepModulesResponse{}, nil
}

func TestNothingIsDeletedWhileANodeHasNotListedItsInstances(t *testing.T) {
	c := newModuleCluster(t, "n1", "n2")
	hash := c.agents[0].put([]byte("anything"))
	server := rpc.NewServer(rpc.ServerConfig{})
	pb.RegisterModuleServiceServer(server, secretive{})
	addr, _ := strings.CutPrefix(rig.DialServed(t, server).Target(), "passthrough:///")
	c.Nodes = append(c.Nodes, cluster.Member{NodeID: "n3", Name: "n3", RPCAddr: addr, State: "alive"})
	c.window = 10 * time.Millisecond
	c.lead()
	always(t, "the module is held", 3*keepModules, func() bool { return c.agents[0].holds(hash) })
}

func TestModuleThatNoNodeHasIsLoggedOnce(t *testing.T) {
	c := newModuleCluster(t, "n1", "n2")
	hash := c.agents[0].put(actor(t))
	id := c.agents[0].start(hash, "forever")
	c.agents[0].lose(hash)
	c.lead()
	const words = "no reachable node has a module"
	eventually(t, "a warning", func() bool { return c.log.count(words) > 0 })
	if c.log.count(hash) == 0 || c.log.count("web ("+id+")") == 0 {
		t.Fatalf("the log does not name the module and the instance: %s", c.log.buf.String())
	}
	always(t, "one warning", keepModules/2, func() bool { return c.log.count(words) == 1 })
	c.agents[1].put(actor(t))
	eventually(t, "the agent's copy", func() bool { return c.agents[0].holds(hash) })
}

func TestModuleIsRemovedUnlessItIsReferenced(t *testing.T) {
	c := newModuleCluster(t, "n1", "n2")
	live := c.agents[0].put(actor(t))
	id := c.agents[0].start(live, "forever")
	ended := c.agents[1].put(append(actor(t), 0, 3, 1, 'x', 'y'))
	c.agents[1].waitEnded(c.agents[1].start(ended, "exit", "0"))
	unused := c.agents[0].put([]byte("anything"))
	c.agents[1].put([]byte("anything"))
	c.Nodes = append(c.Nodes, cluster.Member{NodeID: "n3", Name: "n3", RPCAddr: "127.0.0.1:1", State: "dead"})
	c.lead()
	remove := func(ref string) (*pb.RemoveModuleResponse, error) {
		return c.catalog.RemoveModule(t.Context(), &pb.RemoveModuleRequest{Ref: ref})
	}
	var resp *pb.RemoveModuleResponse
	eventually(t, "a leader", func() (led bool) {
		var err error
		resp, err = remove(unused[:len("sha256:")+8])
		return err == nil
	})
	if resp.GetModuleHash() != unused || strings.Join(resp.GetNodeNames(), " ") != "n1 n2" ||
		c.agents[0].holds(unused) || c.agents[1].holds(unused) {
		t.Fatalf("it answers %v", resp)
	}
	if f := resp.GetFailures(); len(f) != 1 || f[0].GetNodeName() != "n3" ||
		f[0].GetErrorCode() != string(rpc.CommunicationFailure) {
		t.Fatalf("it failed on %v", f)
	}
	for _, test := range []struct {
		ref  string
		code rpc.Code
		says string
	}{
		{unused, rpc.ModuleNotFound, "n3 did not answer"},
		{"ffffffff", rpc.ModuleNotFound, "wasmatrix module ls"},
		{"", rpc.ModuleNotFound, ""},
		{"web", rpc.InvalidRequest, "not a module hash"},
		{live, rpc.InvalidRequest, "used by 1 live instances: web (" + id + "); stop them first"},
		{ended[len("sha256:"):], rpc.InvalidRequest, "1 ended instances: web ("},
	} {
		if _, err := remove(test.ref); rpc.CodeOf(err) != test.code || !strings.Contains(rpc.FromError(err).Message, test.says) {
			t.Errorf("remove %q: %v", test.ref, err)
		}
	}
	list, err := c.catalog.ListCatalog(t.Context(), &pb.ListCatalogRequest{})
	if err != nil || len(list.GetModules()) != 2 || strings.Join(list.GetSilentNodes(), " ") != "n3" {
		t.Fatalf("the catalog is %v, %v", list, err)
	}
	for _, m := range list.GetModules() {
		want := uint32(0)
		if m.GetModule().GetModuleHash() == live {
			want = 1
		}
		if m.GetInstances() != 1 || m.GetLiveInstances() != want || len(m.GetNodeNames()) == 0 ||
			m.GetModule().GetSizeBytes() == 0 {
			t.Errorf("listed: %v", m)
		}
	}
}
