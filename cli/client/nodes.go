package client

import (
	"context"
	"sync"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// NodeFlag returns the flag --node for [Client.NodesMeant].
func NodeFlag() cli.Flag {
	return &cli.StringFlag{
		Name: "node", DefaultText: "the one at --addr", EnvVars: flags.Env("node"),
		Usage: "choose a `NODE` by name or id",
	}
}

// AllNodesFlag returns the flag --all for [Client.NodesMeant].
func AllNodesFlag() cli.Flag {
	return &cli.BoolFlag{Name: "all", Usage: "choose all nodes of the cluster", EnvVars: flags.Env("all")}
}

// NodesMeant returns the nodes chosen with --node and --all. An empty name stands for the node at
// --addr.
func (c *Client) NodesMeant(ctx context.Context) ([]string, error) {
	switch {
	case !c.Bool("all"):
		return []string{c.String("node")}, nil
	case c.String("node") != "":
		return nil, usage.Errorf(c.Context, "--node and --all exclude each other")
	}
	resp, err := Ask(ctx, c, c.Control.ListMembers, &pb.ListMembersRequest{})
	if err != nil {
		return nil, err
	}
	var names []string
	for _, m := range api.FromMembers(resp.GetMembers()) {
		if m.State != "left" {
			names = append(names, m.Name)
		}
	}
	return names, nil
}

// nodesAtOnce is how many nodes are asked at the same time.
const nodesAtOnce = 8

// ForEachNode calls do for each node, several at a time, and returns their errors in the order of
// the nodes.
func ForEachNode(nodes []string, do func(i int, node string) error) []error {
	errs := make([]error, len(nodes))
	turns := make(chan struct{}, nodesAtOnce)
	var wg sync.WaitGroup
	for i, node := range nodes {
		wg.Go(func() {
			turns <- struct{}{}
			defer func() { <-turns }()
			errs[i] = do(i, node)
		})
	}
	wg.Wait()
	return errs
}
