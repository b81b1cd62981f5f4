package cli

import (
	"context"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func verifyCommand() *cli.Command {
	return &cli.Command{
		Name:      "verify",
		Usage:     "check and compare all replicas of the cluster's data",
		ArgsUsage: " ",
		Description: "Each voter reads its copy of the metadata, the keys, the databases and the blobs, checks all checksums, and\n" +
			"compares it with the others. Voters do the same slowly in the background, three times a day. A damaged copy is\n" +
			"replaced automatically; run the command again to see that it was.\n\n" +
			"The exit code is 1 if a copy was damaged or could not be checked. Without --timeout, the command waits for up\n" +
			"to an hour.",
		Flags:  client.Flags(),
		Action: client.Action(verifyCopies),
	}
}

// verified is the JSON output of operator verify for one copy, or one damaged part of it.
type verified struct {
	Node   string `json:"node"`
	Group  string `json:"group"`  // empty if the node couldn't be asked
	Result string `json:"result"` // ok, healing, healed, lost or unknown
	Part   string `json:"part"`
	Reason string `json:"reason"`
}

func verifyCopies(ctx context.Context, c *client.Client) error {
	// Don't wait an hour for the node.
	if _, err := client.Ask(ctx, c, c.Operator.ListRaft, &pb.ListRaftRequest{Local: true}); err != nil {
		return err
	}
	c.AllowForData()
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	resp, err := c.Operator.VerifyCopies(ctx, &pb.VerifyCopiesRequest{})
	if err != nil {
		return err
	}
	rows, damaged, unknown := []verified{}, 0, 0
	for _, one := range resp.GetCopies() {
		for _, d := range one.GetDamage() {
			rows = append(rows, verified{one.GetNode(), one.GetGroup(), d.GetState(), d.GetPart(), d.GetCause()})
		}
		switch {
		case len(one.GetDamage()) > 0:
			damaged++
		case one.GetError() != "":
			unknown++
			rows = append(rows, verified{Node: one.GetNode(), Group: one.GetGroup(), Result: "unknown", Reason: one.GetError()})
		default:
			rows = append(rows, verified{Node: one.GetNode(), Group: one.GetGroup(), Result: "ok"})
		}
	}
	if c.IO.JSON {
		err = output.JSON(c.IO.Out, rows)
	} else {
		err = verifiedTable(c.IO.Out, rows)
	}
	switch {
	case err != nil:
		return err
	case damaged > 0:
		return rpc.Errorf(rpc.Internal,
			"%d of %d copies had damage: check the disks of those nodes; wasmatrix status shows what is left of it",
			damaged, len(resp.GetCopies()))
	case unknown > 0:
		return rpc.Errorf(rpc.Internal, "no damage was found, but not all copies could be checked; see wasmatrix status")
	}
	return nil
}

func verifiedTable(w io.Writer, all []verified) error {
	rows := make([][]string, 0, len(all))
	for _, v := range all {
		if v.Part != "" {
			v.Reason = v.Part + ": " + v.Reason
		}
		rows = append(rows, []string{v.Node, v.Group, v.Result, v.Reason})
	}
	return output.Table(w, []output.Column{{Heading: "NODE"}, {Heading: "GROUP"}, {Heading: "RESULT"}, {Heading: "REASON"}}, rows)
}
