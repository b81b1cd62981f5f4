package cli

import (
	"context"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

func joinTokenCommand() *cli.Command {
	return &cli.Command{
		Name:      "join-token",
		Usage:     "print the command that adds a host to the cluster",
		ArgsUsage: " ",
		Description: "Anybody with the token can add nodes, so keep it secret. It doesn't expire. Nodes need it only until\n" +
			"they have joined.",
		Flags: client.Flags(
			quietFlag(),
			&cli.StringFlag{
				Name: "role", Value: string(identity.Voter), EnvVars: flags.Env("role"),
				Usage: "`ROLE` of the new nodes: voter, or agent for hosts that must never know the cluster's own keys",
			},
			&cli.BoolFlag{
				Name: "rotate", EnvVars: flags.Env("rotate"),
				Usage: "replace the token; nodes that have already joined are not affected",
			},
			&cli.BoolFlag{
				Name: "generate", EnvVars: flags.Env("generate"),
				Usage: "make a token without a cluster, for agent --bootstrap-expect",
			},
		),
		Action: func(c *cli.Context) error {
			if role := identity.Role(c.String("role")); role != identity.Voter && role != identity.Agent {
				return usage.Errorf(c, "--role %q: must be voter or agent", role)
			}
			if c.Bool("generate") {
				_, err := fmt.Fprintln(c.App.Writer, identity.NewJoinToken(identity.Role(c.String("role"))).Reveal())
				return err
			}
			return client.Action(joinToken)(c)
		},
	}
}

func joinToken(ctx context.Context, c *client.Client) error {
	resp, err := client.Ask(ctx, c, c.Access.GetJoinToken, &pb.GetJoinTokenRequest{Role: c.String("role"), Rotate: c.Bool("rotate")})
	if err != nil {
		return explainInsecure(err)
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, map[string]string{"role": c.String("role"), "token": resp.GetToken()})
	}
	if c.Bool("quiet") {
		_, err = fmt.Fprintln(c.IO.Out, resp.GetToken())
		return err
	}
	members, err := client.Ask(ctx, c, c.Control.ListMembers, &pb.ListMembersRequest{})
	if err != nil {
		return err
	}
	seed := "IP-OF-ANY-NODE"
	for _, m := range members.GetMembers() {
		if m.GetState() == "alive" {
			seed = m.GetGossipAddr()
			break
		}
	}
	_, err = fmt.Fprintf(c.IO.Out, "On the new host, run:\n\n    wasmatrix agent --bind ITS-IP --join %s --join-token %s\n",
		seed, resp.GetToken())
	return err
}
