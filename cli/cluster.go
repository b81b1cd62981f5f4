package cli

import (
	"context"
	"fmt"

	"github.com/urfave/cli/v2"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func membersCommand() *cli.Command {
	return &cli.Command{
		Name:        "members",
		Usage:       "list the nodes of the cluster",
		ArgsUsage:   " ",
		Description: "Shows the leader's view. Without a leader, it shows the view of the node at --addr.",
		Flags: client.Flags(
			&cli.BoolFlag{
				Name: "load", EnvVars: flags.Env("load"),
				Usage: "show reserved and maximum resources, and what the node processes use",
			},
		),
		Action: client.Action(func(ctx context.Context, c *client.Client) error {
			if _, err := usage.Exactly(c.Context); err != nil {
				return err
			}
			resp, err := client.Ask(ctx, c, c.Control.ListMembers, &pb.ListMembersRequest{})
			if err != nil {
				return err
			}
			members := api.FromMembers(resp.GetMembers())
			if c.IO.JSON {
				return output.JSON(c.IO.Out, members)
			}
			for _, m := range members {
				if m.Vitals != nil && m.Vitals.DiskProblem != "" {
					defer c.IO.Note("the disk of %s needs attention: %s", m.Name, m.Vitals.DiskProblem) // below the table
				}
			}
			for _, text := range resp.GetWarnings() {
				defer c.IO.Note("%s", text)
			}
			if c.Bool("load") {
				return view.LoadTable(c.IO.Out, members)
			}
			return view.MemberTable(c.IO.Out, members)
		}),
	}
}

func statusCommand() *cli.Command {
	return &cli.Command{
		Name:      "status",
		Usage:     "show an overview of the cluster",
		ArgsUsage: " ",
		Description: "Without a leader, a voter answers from its copy of the records. The command then ends with the error\n" +
			"NO_LEADER, and a warning says what to do.",
		Flags: client.Flags(&cli.BoolFlag{
			Name: "alive", EnvVars: flags.Env("alive"),
			Usage: "only check that the node responds, for container health checks; it may lack a leader",
		}),
		Action: client.Action(client.Query(func(ctx context.Context, c *client.Client) error {
			if _, err := usage.Exactly(c.Context); err != nil {
				return err
			}
			if c.Bool("alive") {
				return checkAlive(ctx, c)
			}
			resp, err := client.Ask(ctx, c, c.Control.GetClusterStatus, &pb.GetClusterStatusRequest{})
			if err != nil {
				return err
			}
			if err := printStatus(c, api.FromStatus(resp)); err != nil {
				return err
			}
			c.NoteCopy(resp.GetCopy())
			if resp.GetCopy() != nil { // scripts rely on the exit code
				return rpc.Errorf(rpc.NoLeader, "the cluster has no leader; its warnings say what to do")
			}
			return nil
		})),
	}
}

func printStatus(c *client.Client, status api.Status) error {
	if c.IO.JSON {
		return output.JSON(c.IO.Out, status)
	}
	return view.StatusFields(c.IO.Out, status)
}

// checkAlive returns an error if the node doesn't respond. Restarting a node because the cluster
// has no leader would only make things worse.
func checkAlive(ctx context.Context, c *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	_, err := c.Health.Check(ctx, &healthpb.HealthCheckRequest{})
	if err != nil && rpc.CodeOf(err) != rpc.NoLeader { // it is waiting to be admitted to a cluster
		return err
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, map[string]bool{"alive": true})
	}
	_, err = fmt.Fprintln(c.IO.Out, "the node is alive")
	return err
}

func nodeCommand() *cli.Command {
	return &cli.Command{
		Name:      "node",
		Usage:     "drain nodes for maintenance, resume or remove them, and revoke their certificates",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name:      "drain",
				Usage:     "move all instances off a node and stop placing new ones there",
				ArgsUsage: "NAME",
				Description: "Each instance starts on another node before it stops on this one. Instances with --restart never\n" +
					"aren't moved. The command then fails and names them, but the node remains drained.\n\n" +
					"A drain ends when the node restarts, or with `wasmatrix node resume`. For maintenance with\n" +
					"reboots, use --until-resume.",
				Flags: client.Flags(&cli.BoolFlag{
					Name: "until-resume", EnvVars: flags.Env("until-resume"),
					Usage: "keep the node drained until `wasmatrix node resume`, also if it restarts",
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
			removeNodeCommand(),
			{
				Name:      "revoke",
				Usage:     "make a node's certificate invalid, after its disk or host was stolen",
				ArgsUsage: "NAME",
				Description: "The others close their connections to the node, and start its instances elsewhere. A node that still runs\n" +
					"exits when it learns of this. To add its host again, empty the data directory and use a join token.",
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
	resp, err := client.Ask(ctx, c, c.Control.DrainNode, &pb.DrainNodeRequest{Node: args[0], UntilResumed: c.Bool("until-resume")})
	if rpc.CodeOf(err) == rpc.Timeout {
		return rpc.Errorf(rpc.Timeout,
			"node %s is not fully drained yet; run the command again with a longer --timeout: %w", args[0], err)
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
