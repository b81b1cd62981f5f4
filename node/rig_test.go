package node

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/controlplane/mirror"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// testNode is a complete node in this process.
type testNode struct {
	t       *testing.T
	client  pb.ControlPlaneServiceClient
	modules pb.ModuleServiceClient
	data    pb.DataServiceClient
	url     string
	ingress string // its address
}

// startNode starts a node with all parts that have metrics, and waits until it leads its own
// cluster.
func startNode(t *testing.T, changes ...func(*Config)) *testNode {
	t.Helper()
	// a separate address, so that its ports are free
	ip := fmt.Sprintf("127.91.%d.%d", os.Getpid()/250%250, os.Getpid()%250+1)
	ready, token := make(chan Info, 1), identity.NewJoinToken(identity.Voter)
	cfg := Config{
		NodeName: "n1", DataDir: t.TempDir(), Bind: ip, GossipPort: 7400, RPCPort: 7401, HTTPPort: 7402,
		NATSPort: 7403, NATSRoutePort: 7404, IngressPort: 8080,
		Voters: 3, MinVoters: 3, GossipProfile: GossipLAN, TimingMultiplier: 1,
		Tunable: Tunable{MaxInstances: 10_000, MaxMemory: 1 << 40, MaxCPU: 1000, NodeLossGrace: time.Second,
			DrainTimeout: time.Second},
		// nothing listens there, which does no harm
		Etcd:      mirror.Etcd{Endpoints: []string{ip + ":1"}},
		JoinToken: &token,
		Version:   "test", Log: slog.New(slog.DiscardHandler), Ready: func(i Info) { ready <- i },
	}
	for _, change := range changes {
		change(&cfg)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- Run(ctx, cfg) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("run the node: %v", err)
		}
	})
	select {
	case info := <-ready:
		conn, err := rpc.Dial(rpc.SocketScheme+rpc.SocketPath(cfg.DataDir), nil)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		return &testNode{t, pb.NewControlPlaneServiceClient(conn), pb.NewModuleServiceClient(conn), pb.NewDataServiceClient(conn),
			"http://" + info.HTTPAddr + "/metrics", info.Ingress}
	case err := <-ended:
		ended <- err
		t.Fatal("the node exited before it was ready")
	case <-time.After(time.Minute):
		t.Fatal("the node was not ready within a minute")
	}
	return nil
}

// scrape returns the node's metrics as text and parsed.
func (n *testNode) scrape() (text []byte, families map[string]*dto.MetricFamily) {
	n.t.Helper()
	resp, err := http.Get(n.url)
	if err != nil {
		n.t.Fatal(err)
	}
	defer resp.Body.Close()
	var body bytes.Buffer
	if _, err := body.ReadFrom(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		n.t.Fatalf("%s: %s, %v\n%s", n.url, resp.Status, err, body.Bytes())
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err = parser.TextToMetricFamilies(bytes.NewReader(body.Bytes()))
	if err != nil {
		n.t.Fatalf("%s: %v", n.url, err)
	}
	return body.Bytes(), families
}

func (n *testNode) push(path string) (hash string) {
	n.t.Helper()
	module, err := os.ReadFile(path)
	if err != nil {
		n.t.Fatal(err)
	}
	hash = string(modulestore.Sum(module))
	stream, err := n.modules.PushModule(n.t.Context())
	if err == nil {
		err = stream.Send(&pb.PushModuleRequest{ModuleHash: hash, SizeBytes: uint64(len(module)), Chunk: module})
	}
	if err == nil {
		_, err = stream.CloseAndRecv()
	}
	if err != nil {
		n.t.Fatal(err)
	}
	return hash
}
