package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func rebalanceCommand() *cli.Command {
	return &cli.Command{
		Name:  "rebalance",
		Usage: "spread instances over the hosts, for example after adding one",
		Description: "An instance moves only if that spreads the replicas of its component, brings it near its data, or evens\n" +
			"out the load. Instances move one at a time, in the same way as in a drain.\n\n" +
			"Without --timeout, the command waits for up to an hour. If it is interrupted, run it again.",
		Flags:  client.Flags(&cli.BoolFlag{Name: "plan", EnvVars: flags.Env("plan"), Usage: "only show what would move"}),
		Action: client.Action(rebalance),
	}
}

// rebalanced is the JSON output of node rebalance.
type rebalanced struct {
	Plan    bool              `json:"plan"`
	Moves   []instanceMove    `json:"moves"`
	Unmoved []unmoved         `json:"unmoved"`
	Skipped map[string]string `json:"skipped,omitempty"`
}

type instanceMove struct {
	InstanceID string `json:"instance_id"`
	Name       string `json:"name"`
	From       string `json:"from"`
	To         string `json:"to"`
	Reason     string `json:"reason"`
}

func rebalance(ctx context.Context, c *client.Client) error {
	if _, err := usage.Exactly(c.Context); err != nil {
		return err
	}
	// Asking for the plan first reports a missing leader after the usual time.
	resp, err := client.Ask(ctx, c, c.Control.Rebalance, &pb.RebalanceRequest{Plan: true})
	if err == nil && !c.Bool("plan") && len(resp.GetMoves()) > 0 {
		c.AllowForData()
		if resp, err = client.Ask(ctx, c, c.Control.Rebalance, &pb.RebalanceRequest{}); rpc.CodeOf(err) == rpc.Timeout {
			return rpc.Errorf(rpc.Timeout, "not all instances have moved yet; run the command again: %w", err)
		}
	}
	if err != nil {
		return err
	}
	result := rebalanced{Plan: c.Bool("plan"), Moves: []instanceMove{}, Unmoved: []unmoved{}, Skipped: resp.GetSkipped()}
	for _, m := range resp.GetMoves() {
		if m.GetErrorCode() == "" {
			result.Moves = append(result.Moves, instanceMove{m.GetInstanceId(), m.GetName(), m.GetFrom(), m.GetTo(), m.GetReason()})
			continue
		}
		result.Unmoved = append(result.Unmoved, unmoved{m.GetInstanceId(), m.GetErrorCode(),
			fmt.Sprintf("%s from %s to %s: %s", m.GetName(), m.GetFrom(), m.GetTo(), m.GetMessage())})
	}
	if err := result.show(c.IO); err != nil || len(result.Unmoved) == 0 {
		return err
	}
	return rpc.Errorf(rpc.Code(result.Unmoved[0].ErrorCode), "%d of %d instances could not be moved; %s",
		len(result.Unmoved), len(resp.GetMoves()), result.Unmoved[0].Message)
}

func (r rebalanced) show(to output.IO) error {
	if to.JSON {
		return output.JSON(to.Out, r)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Skipped)) {
		to.Note("%s is left out: %s", output.Clean(name), output.Clean(r.Skipped[name]))
	}
	if len(r.Moves)+len(r.Unmoved) == 0 {
		_, err := fmt.Fprintln(to.Out, "nothing to move")
		return err
	}
	heading := "MOVED"
	if r.Plan {
		heading = "WOULD MOVE"
	}
	var rows [][]string
	for _, m := range r.Moves {
		rows = append(rows, []string{m.Name, m.From, m.To, m.Reason})
	}
	return output.Table(to.Out, []output.Column{{Heading: heading}, {Heading: "FROM"}, {Heading: "TO"}, {Heading: "WHY"}}, rows)
}
