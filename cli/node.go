package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func nodeCommand() *cli.Command {
	return &cli.Command{
		Name:      "node",
		Usage:     "list, drain, resume, rebalance, remove or revoke nodes",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			renamed(membersCommand(), "ls", " ", "list the nodes of the cluster, like `wasmatrix members`"),
			{
				Name:      "drain",
				Usage:     "move all instances off a node and stop placing new ones there",
				ArgsUsage: "NAME",
				Description: "Each instance starts on another node before it stops on this one, unless it must not run twice.\n" +
					"A cron job moves when its run has ended. The command waits for that until the job's --run-timeout, or for\n" +
					"five minutes if it has none. Without --timeout, the command waits for up to an hour.\n" +
					"Instances with --restart never aren't moved. The command then fails and names them, but the node remains\n" +
					"drained.\n\n" +
					"A drain ends when the node restarts, or with `wasmatrix node resume`. For maintenance with\n" +
					"reboots, use --until-resume. The instances return when the drain has ended and the node is ready.",
				Flags: client.Flags(&cli.BoolFlag{
					Name: "until-resume", EnvVars: flags.Env("until-resume"),
					Usage: "keep the node drained until it is resumed, even if it restarts",
				}),
				Action: client.Action(drain),
			},
			{
				Name:      "resume",
				Usage:     "let a drained node accept instances again",
				ArgsUsage: "NAME",
				Flags:     client.Flags(),
				Action:    client.Action(resume),
			},
			rebalanceCommand(),
			removeNodeCommand(),
			{
				Name:      "revoke",
				Usage:     "revoke a node's certificate, after its disk or host was stolen",
				ArgsUsage: "NAME",
				Description: "The other nodes close their connections to the node, and start its instances elsewhere. A node that\n" +
					"still runs exits when it learns of this. To add its host again, empty the data directory and use a join\n" +
					"token.",
				Flags:  client.Flags(),
				Action: client.Action(revokeNode),
			},
		},
	}
}

// drained is the JSON output of node drain and node resume.
type drained struct {
	Node    string         `json:"node"`
	State   string         `json:"state"`
	Moved   []api.Instance `json:"moved"`
	Unmoved []unmoved      `json:"unmoved"`
}

type unmoved struct {
	InstanceID string `json:"instance_id"`
	ErrorCode  string `json:"error_code"`
	Message    string `json:"message"`
}

func drain(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "NAME")
	if err != nil {
		return err
	}
	if err := allowForMoves(ctx, c); err != nil {
		return err
	}
	resp, err := client.Ask(ctx, c, c.Control.DrainNode, &pb.DrainNodeRequest{Node: args[0], UntilResumed: c.Bool("until-resume")})
	if rpc.CodeOf(err) == rpc.Timeout {
		return rpc.Errorf(rpc.Timeout,
			"node %s is not fully drained yet, perhaps because a cron job runs; run the command again with a longer --timeout: %w",
			args[0], err)
	}
	if err != nil {
		return err
	}
	if err := printDrained(c, args[0], resp); err != nil {
		return err
	}
	if left := resp.GetUnmoved(); len(left) > 0 {
		return rpc.Errorf(rpc.Code(left[0].GetErrorCode()), "%d of %d instances could not be moved; %s: %s",
			len(left), len(left)+len(resp.GetMoved()), left[0].GetInstanceId(), left[0].GetMessage())
	}
	return nil
}

// allowForMoves extends the default timeout. A missing leader is still reported after the usual
// time.
func allowForMoves(ctx context.Context, c *client.Client) error {
	_, err := client.Ask(ctx, c, c.Control.GetClusterStatus, &pb.GetClusterStatusRequest{})
	c.AllowForData()
	return err
}

func printDrained(c *client.Client, node string, resp *pb.DrainNodeResponse) error {
	if c.IO.JSON {
		answer := drained{Node: node, State: "draining", Moved: api.FromInstances(resp.GetMoved()), Unmoved: []unmoved{}}
		for _, f := range resp.GetUnmoved() {
			answer.Unmoved = append(answer.Unmoved, unmoved{f.GetInstanceId(), f.GetErrorCode(), f.GetMessage()})
		}
		return output.JSON(c.IO.Out, answer)
	}
	_, err := fmt.Fprintf(c.IO.Out, "node %s accepts no new instances; moved %d instances\n", output.Clean(node),
		len(resp.GetMoved()))
	if err != nil || len(resp.GetMoved()) == 0 {
		return err
	}
	return view.Instances(c.IO.Out, false, api.FromInstances(resp.GetMoved()))
}

func resume(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "NAME")
	if err != nil {
		return err
	}
	if _, err := client.Ask(ctx, c, c.Control.DrainNode, &pb.DrainNodeRequest{Node: args[0], Resume: true}); err != nil {
		return err
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, drained{Node: args[0], State: "alive", Moved: []api.Instance{}, Unmoved: []unmoved{}})
	}
	_, err = fmt.Fprintf(c.IO.Out, "node %s accepts new instances again\n", output.Clean(args[0]))
	return err
}

func removeNodeCommand() *cli.Command {
	return &cli.Command{
		Name:      "remove",
		Usage:     "remove a node from the cluster permanently",
		ArgsUsage: "NAME",
		Description: "Returns when other nodes have taken over the node's instances, voter role and data. If no other node can\n" +
			"become a voter, the cluster continues with fewer voters: in a cluster of two hosts, one is the voter and\n" +
			"the other keeps a replica. If the removed node is still running, it exits. To add its host again, empty\n" +
			"the data directory. `wasmatrix cluster remove HOST` does all that over SSH, and uninstalls the node.\n\n" +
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
	if err := allowForMoves(ctx, c); err != nil {
		return err
	}
	var resp *pb.RemoveNodeResponse
	err = c.WithFailover(ctx, func(ctx context.Context, c *client.Client) (err error) { // its node may be the one that ends
		resp, err = client.Ask(ctx, c, c.Operator.RemoveNode, &pb.RemoveNodeRequest{Node: args[0]})
		return err
	})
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

func revokeNode(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "NAME")
	if err != nil {
		return err
	}
	resp, err := client.Ask(ctx, c, c.Access.RevokeNode, &pb.RevokeNodeRequest{Node: args[0]})
	if err != nil {
		return explainInsecure(err)
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, map[string]string{"node": args[0], "node_id": resp.GetNodeId(), "state": "revoked"})
	}
	_, err = fmt.Fprintf(c.IO.Out, "node %s can no longer connect to the cluster\n", output.Clean(args[0]))
	return err
}
