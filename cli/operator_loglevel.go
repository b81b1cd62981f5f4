package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/logging"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func logLevelCommand() *cli.Command {
	return &cli.Command{
		Name:      "log-level",
		Usage:     "show or change the log level of nodes",
		ArgsUsage: "[LEVEL]",
		Description: "LEVEL is debug, info, warn or error. Without LEVEL, the command shows the current one. It applies to the node\n" +
			"at --addr, unless you give --node or --all. The level lasts until the node restarts or reloads its\n" +
			"configuration, or for the time given with --for.",
		Flags: client.Flags(
			&cli.GenericFlag{
				Name: "for", Value: flags.Duration(0), Usage: "restore the previous level after this `TIME`", EnvVars: flags.Env("for"),
			},
			client.NodeFlag(), client.AllNodesFlag(),
		),
		Action: client.Action(changeLogLevel),
	}
}

// logLevel is the JSON output of operator log-level for one node.
type logLevel struct {
	NodeID string     `json:"node_id"`
	Name   string     `json:"name"`
	Level  string     `json:"level"`
	Until  *time.Time `json:"until"` // null if it doesn't expire
	Then   string     `json:"then"`  // the level after that
}

func changeLogLevel(ctx context.Context, c *client.Client) error {
	args := c.Args().Slice()
	if len(args) > 1 {
		return usage.Errorf(c.Context, "unexpected argument %q", args[1])
	}
	req := &pb.ChangeLogLevelRequest{Level: c.Args().First()}
	if req.GetLevel() != "" {
		if _, err := logging.ParseLevel(req.GetLevel()); err != nil {
			return usage.Errorf(c.Context, "LEVEL %s", err)
		}
	}
	if c.IsSet("for") {
		if d := c.Duration("for"); d <= 0 || req.GetLevel() == "" {
			return usage.Errorf(c.Context, "--for %s: must be positive and needs a LEVEL", d)
		}
		req.ValidFor = durationpb.New(c.Duration("for"))
	}
	nodes, err := c.NodesMeant(ctx)
	if err != nil {
		return err
	}
	answers := make([]*pb.ChangeLogLevelResponse, len(nodes))
	errs := client.ForEachNode(nodes, func(i int, node string) (err error) {
		one := &pb.ChangeLogLevelRequest{Node: node, Level: req.GetLevel(), ValidFor: req.GetValidFor()}
		answers[i], err = client.Ask(ctx, c, c.Operator.ChangeLogLevel, one)
		if err != nil && len(nodes) > 1 {
			err = rpc.Errorf(rpc.CodeOf(err), "node %s: %w", node, err)
		}
		return err
	})
	levels := make([]logLevel, 0, len(nodes))
	for _, a := range answers {
		if a != nil {
			levels = append(levels, logLevelOf(a))
		}
	}
	if len(levels) == 0 {
		return errs[0]
	}
	if c.IO.JSON {
		err = output.JSON(c.IO.Out, levels)
	} else {
		err = logLevelTable(c, levels)
	}
	return cmp.Or(err, errors.Join(errs...))
}

func logLevelOf(a *pb.ChangeLogLevelResponse) logLevel {
	l := logLevel{NodeID: a.GetNodeId(), Name: a.GetNodeName(), Level: a.GetLevel(), Then: a.GetThenLevel()}
	if a.GetUntil() != nil {
		until := a.GetUntil().AsTime()
		l.Until = &until
	}
	return l
}

func logLevelTable(c *client.Client, levels []logLevel) error {
	rows := make([][]string, 0, len(levels))
	for _, l := range levels {
		until := ""
		if l.Until != nil {
			until = fmt.Sprintf("%s, then %s", l.Until.Local().Format(time.DateTime+" -0700"), l.Then)
		}
		rows = append(rows, []string{l.Name, l.Level, until})
	}
	return output.Table(c.IO.Out, []output.Column{{Heading: "NODE"}, {Heading: "LEVEL"}, {Heading: "UNTIL"}}, rows)
}
