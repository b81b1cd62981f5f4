package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// formed returns a cluster that has a leader and all voters.
func (b *bench) formed(nodes int, flags ...string) *rig.Cluster {
	c := b.product.Form(b, nodes, flags...)
	if nodes >= 3 {
		b.threeVoters(c)
	}
	return c
}

func (b *bench) threeVoters(c *rig.Cluster) {
	rig.Wait(b, "three voters", time.Minute, func() error {
		status, err := c.Any().TryStatus()
		if err != nil {
			return err
		}
		return rig.Want("voters", len(status.Voters), 3)
	})
}

// small returns the path of a small guest in C.
func (b *bench) small() string {
	return b.built(guest.BuildC(context.Background(), filepath.Join(b.root, "internal", "guest", "testdata", "actor.c")))
}

// large returns the path of a large guest in Go.
func (b *bench) large() string {
	return b.built(guest.BuildGo(context.Background(), filepath.Join(b.root, "examples", "ticker")))
}

func (b *bench) built(path string, err error) string {
	if err != nil {
		b.Fatal(err)
	}
	return path
}

// warm runs a module on each node, so that all have it in their caches, and returns its hash.
func (b *bench) warm(c *rig.Cluster, wasm string) string {
	started := c.Any().Run("--name", "warm", "--count", fmt.Sprint(len(c.Nodes())), "--memory", "8MiB",
		"--timeout", "60s", wasm, "--", "forever")
	return started[0].ModuleHash
}

func (b *bench) dial(n *rig.Node) pb.ControlPlaneServiceClient {
	conn, err := n.Connect()
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = conn.Close() })
	return pb.NewControlPlaneServiceClient(conn)
}

// clientOn returns a client that connects from the host of a node.
func clientOn(b *bench, n *rig.Node, conns int) *http.Client {
	client := &http.Client{Timeout: patience, Transport: &http.Transport{
		MaxIdleConnsPerHost: conns,
		DialContext:         func(ctx context.Context, _, address string) (net.Conn, error) { return n.Dial(ctx, address) },
	}}
	b.Cleanup(client.CloseIdleConnections)
	return client
}

// start starts idle instances.
func (b *bench) start(client pb.ControlPlaneServiceClient, hash string, count int) {
	ids := make([]string, count)
	for i := range ids {
		ids[i] = uuid.Must(uuid.NewV7()).String()
	}
	b.request(client, &pb.StartInstanceRequest{
		Spec: &pb.InstanceSpec{
			Name: "idle", ModuleHash: hash, Args: []string{"forever"}, MemoryLimitBytes: mib,
			RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_NEVER},
		},
		InstanceIds: ids,
	})
}

// request sends a request to start instances. It retries like the command line.
func (b *bench) request(client pb.ControlPlaneServiceClient, req *pb.StartInstanceRequest) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	err := rpc.Retry(ctx, func(ctx context.Context) error {
		resp, err := client.StartInstance(ctx, req)
		if err != nil {
			return err
		}
		for _, f := range resp.GetFailures() {
			return rpc.Errorf(rpc.Code(f.GetErrorCode()), "%s", f.GetMessage())
		}
		return nil
	})
	if err != nil {
		b.Fatalf("start: %v", err)
	}
}

// rss returns the resident memory of a node, and what its compilers add.
func (b *bench) rss(n *rig.Node) uint64 {
	rss, err := withCompilers(n)
	if err != nil {
		b.Fatal(err)
	}
	return rss
}

func withCompilers(n *rig.Node) (uint64, error) {
	rss, err := n.RSS()
	if err != nil {
		return 0, err
	}
	compilers, err := n.CompilersPSS()
	return rss + compilers, err
}

// ownRSS leaves out the compilers. They would distort a baseline, or the cost of one more item.
func (b *bench) ownRSS(n *rig.Node) uint64 {
	rss, err := n.RSS()
	if err != nil {
		b.Fatal(err)
	}
	return rss
}

func (b *bench) cpuTime(n *rig.Node) time.Duration {
	used, err := n.CPUTime()
	if err != nil {
		b.Fatal(err)
	}
	return used
}

// settle waits while the nodes are idle or run in the background, which is what some figures
// measure.
func settle(d time.Duration) { <-time.After(d) }
