package cli

import (
	"context"
	"crypto/rand"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/statuspage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func uiCommand() *cli.Command {
	return &cli.Command{
		Name:      "ui",
		Usage:     "open the status page, signed in",
		ArgsUsage: " ",
		Description: "Serves the page on a free port of 127.0.0.1 until you press Ctrl-C, and proxies requests over this\n" +
			"command's connection to the cluster, so the browser shows no certificate warning.",
		Flags: client.Flags(&cli.BoolFlag{
			Name: "no-open", EnvVars: flags.Env("no-open"), Usage: "print the address instead of opening a browser",
		}),
		Action: client.Action(ui),
	}
}

func ui(ctx context.Context, c *client.Client) error {
	members, err := client.Ask(ctx, c, c.Control.ListMembers, &pb.ListMembersRequest{})
	if err != nil {
		return err
	}
	var addr string
	for _, m := range members.GetMembers() {
		if m.GetState() == "alive" {
			addr = m.GetHttpAddr()
			break
		}
	}
	token := c.To.Token
	if token == nil { // through the node's socket
		name := "ui-" + rand.Text()[:8]
		token, err = statuspage.CreateToken(ctx, c, name)
		if rpc.UnknownMethod(err) { // the page needs no token
			return statuspage.Open(c, "http://"+addr)
		}
		if err != nil {
			return err
		}
		defer func() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.Timeout)
			defer cancel()
			_, _ = c.Access.RevokeToken(ctx, &pb.RevokeTokenRequest{Name: name}) // it expires anyway
		}()
	}
	ctx, stop := exit.UntilSignal(ctx, func(int) {})
	defer stop()
	serve, err := statuspage.Offer(ctx, c, addr, token)
	if err != nil {
		return err
	}
	c.IO.Note("press Ctrl-C to close the page")
	return serve()
}
