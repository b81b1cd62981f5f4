package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/view"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func statusCommand() *cli.Command {
	return &cli.Command{
		Name:      "status",
		Usage:     "show an overview of the cluster",
		ArgsUsage: " ",
		Description: "Without a leader, a voter answers from its copy of the records. The command then ends with the error\n" +
			"NO_LEADER, and a warning says what to do.",
		Flags: client.Flags(&cli.BoolFlag{
			Name: "alive", EnvVars: flags.Env("alive"),
			Usage: "only check that the node responds, for container health checks; succeeds even without a leader",
		}, &cli.BoolFlag{Name: "check", Usage: "list only the open problems, and exit with code 1 if there is one"}),
		Action: client.Action(client.Query(func(ctx context.Context, c *client.Client) error {
			if c.Bool("alive") {
				return checkAlive(ctx, c)
			}
			resp, err := client.Ask(ctx, c, c.Control.GetClusterStatus, &pb.GetClusterStatusRequest{Check: c.Bool("check")})
			if err != nil {
				return err
			}
			if c.Bool("check") {
				return printProblems(c, api.FromStatus(resp).Problems)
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

// printProblems prints nothing for a healthy cluster unless a person reads it, as cron sends mail
// for any output.
func printProblems(c *client.Client, all []api.Problem) (err error) {
	all = slices.DeleteFunc(all, func(p api.Problem) bool { return p.Level == problem.Note })
	switch {
	case c.IO.JSON:
		err = output.JSON(c.IO.Out, all)
	case len(all) == 0 && output.ScreenOf(c.IO.Out).Terminal:
		_, err = fmt.Fprintln(c.IO.Out, "no problems")
	default:
		var lines strings.Builder
		for _, p := range api.ByCause(all) {
			fmt.Fprintf(&lines, "%-8s  %s\n", p.Level, output.Clean(p.Text))
			for _, next := range p.Consequences {
				fmt.Fprintf(&lines, "%-8s  - %s\n", "", output.Clean(next.Text))
			}
		}
		_, err = fmt.Fprint(c.IO.Out, lines.String())
	}
	if err == nil && len(all) > 0 {
		return &exit.Error{Code: 1}
	}
	return err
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
