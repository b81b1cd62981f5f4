package main

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// securityRounds is how often each cluster has its turn.
const securityRounds = 5

// securityCost compares a cluster with one that has neither TLS nor authentication.
func securityCost(b *bench) {
	clusters := []*compared{compare(b, "with TLS", b.product), compare(b, "without TLS", b.product.Insecure())}
	for range securityRounds {
		for _, c := range clusters {
			for range 200 {
				began := time.Now()
				b.start(c.client, c.hash, 1)
				c.starts = append(c.starts, time.Since(began))
			}
			c.messages = append(c.messages, runLoaders(b, c.Cluster, 1, []string{"--constraint", "on=n3"}, "request", "messaging")[0].p50)
		}
	}
	with, without := clusters[0], clusters[1]
	for _, c := range clusters {
		report(b, "start a cached module "+c.what+", p50", quantile(c.starts, 0.5), 0, "")
		report(b, "request from a guest to one on another node "+c.what+", p50", quantile(c.messages, 0.5), 0, "")
	}
	cost := func(with, without []time.Duration) float64 {
		return 100 * (float64(quantile(with, 0.5))/float64(quantile(without, 0.5)) - 1)
	}
	report(b, "cost of TLS and authentication for a start", cost(with.starts, without.starts), 20, "%")
	report(b, "cost of TLS for a request between guests", cost(with.messages, without.messages), 20, "%")
}

// compared is a cluster with its results.
type compared struct {
	*rig.Cluster

	what             string
	client           pb.ControlPlaneServiceClient
	hash             string
	starts, messages []time.Duration
}

func compare(b *bench, what string, p rig.Product) *compared {
	c := &compared{Cluster: p.New(b), what: what}
	for i := range 3 {
		name := fmt.Sprintf("n%d", i+1)
		flags := []string{"--label", "on=" + name}
		if i > 0 {
			flags = append(flags, "--join", c.Nodes()[0].IP)
		}
		c.Node(name).Start(flags...)
	}
	c.WaitFormed(3)
	b.threeVoters(c.Cluster)
	c.hash = b.warm(c.Cluster, b.small())
	server := b.built(guest.BuildC(context.Background(), filepath.Join(b.root, "e2e", "testdata", "caller.c")))
	c.Any().Run("--name", "server", "--constraint", "on=n2", "--capability", "messaging=msg:subscribe", server, "--", "serve", "key")
	via := c.Followers()[0]
	token, err := via.Token("operator")
	if err != nil {
		b.Fatal(err)
	}
	conn, err := rpc.Dial(via.RPC(), token) // like a user on another host
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = conn.Close() })
	c.client = pb.NewControlPlaneServiceClient(conn)
	return c
}
