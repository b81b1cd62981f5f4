package controlplane

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/agent"
	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

// keepModules is how long the agents of these tests keep unreferenced modules.
const keepModules = time.Second

// moduleAgent is a real agent on a real server.
type moduleAgent struct {
	*agent.Agent

	t      *testing.T
	id     string
	dir    string // of its module store
	addr   string
	client pb.NodeAgentServiceClient
}

// noVoters makes agents report to nobody; the leader asks them instead.
type noVoters struct{}

func (noVoters) Voters() []agent.Voter { return nil }

func (noVoters) Changed() <-chan struct{} { return nil }

func (noVoters) Term() uint64 { return 0 }

func newPeers(t *testing.T) *rpc.Peers {
	t.Helper()
	peers := rpc.NewPeers(nil)
	t.Cleanup(func() {
		if err := peers.Close(); err != nil {
			t.Error(err)
		}
	})
	return peers
}

func newModuleAgent(t *testing.T, name string, peers *rpc.Peers) *moduleAgent {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = os.TempDir()
	}
	engine, err := wasm.New(t.Context(), wasm.Config{CacheDir: filepath.Join(cache, "wasmatrix-test-guests", "compiled")})
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	store, err := modulestore.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	a, err := agent.New(agent.Config{NodeID: name, NodeName: name, KeepModules: keepModules}, engine, store, peers, noVoters{})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ran := make(chan error, 1)
	go func() { ran <- a.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := errors.Join(<-ran, engine.Close(context.Background())); err != nil {
			t.Error(err)
		}
	})
	server := rpc.NewServer(rpc.ServerConfig{})
	a.Register(server)
	conn := rig.DialServed(t, server)
	addr, _ := strings.CutPrefix(conn.Target(), "passthrough:///")
	return &moduleAgent{Agent: a, t: t, id: name, dir: dir, addr: addr, client: pb.NewNodeAgentServiceClient(conn)}
}

// waitEnded waits until an instance has ended.
func (a *moduleAgent) waitEnded(id string) {
	a.t.Helper()
	eventually(a.t, "the end of "+id, func() bool {
		resp, err := a.client.QueryInstance(a.t.Context(), &pb.NodeAgentServiceQueryInstanceRequest{InstanceId: id})
		return err == nil && fact.Ended(resp.GetInstance().GetStatus())
	})
}

// eventually waits until holds returns true.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	deadline := time.Now().Add(20 * time.Second)
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !holds() {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
		<-tick.C
	}
}
