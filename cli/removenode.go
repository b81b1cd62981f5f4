package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func removeNodeCommand() *cli.Command {
	return &cli.Command{
		Name:      "remove",
		Usage:     "take a host out of the cluster for good",
		ArgsUsage: "NAME",
		Description: "Returns when other nodes have its instances, its vote and its data. If no other node can take the vote, the\n" +
			"cluster goes on with fewer voters: two hosts have one voter, and the other one keeps a copy. A node that\n" +
			"still runs exits. To add its host again, empty the data directory.\n\n" +
			"The command needs a leader, so remove one host of three before you stop a second one. Without --timeout, it\n" +
			"waits for up to an hour. If it is interrupted, run it again.",
		Flags:  client.Flags(),
		Action: client.Action(removeNode),
	}
}

func removeNode(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "NAME")
	if err != nil {
		return err
	}
	// A missing leader is reported after the usual time.
	if _, err := client.Ask(ctx, c, c.Control.GetClusterStatus, &pb.GetClusterStatusRequest{}); err != nil {
		return err
	}
	c.AllowForData()
	resp, err := client.Ask(ctx, c, c.Operator.RemoveNode, &pb.RemoveNodeRequest{Node: args[0]})
	if rpc.CodeOf(err) == rpc.Timeout {
		return rpc.Errorf(rpc.Timeout,
			"node %s is not fully removed yet; see wasmatrix status, and run the command again: %w", args[0], err)
	}
	if err != nil {
		return err
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, map[string]any{
			"node": resp.GetName(), "node_id": resp.GetNodeId(), "state": "removed", "voters": resp.GetVoters(),
		})
	}
	_, err = fmt.Fprintf(c.IO.Out, "removed node %s; the voters are %s\n",
		output.Clean(resp.GetName()), output.Clean(strings.Join(resp.GetVoters(), ", ")))
	return err
}
