package cli

import (
	"cmp"
	"context"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func alertCommand() *cli.Command {
	return &cli.Command{
		Name:      "alert",
		Usage:     "manage alerts about cluster problems",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name: "add", Usage: "send alerts to a webhook, a chat or an email address", ArgsUsage: "URL",
				Description: "Each problem of `status --check` is reported when it begins and when it ends, even if the cluster has no\n" +
					"leader. A heartbeat URL is fetched every minute while the cluster has a leader. @FILE reads the URL from\n" +
					"a file.\n\n" +
					"    wasmatrix alert add https://ntfy.sh/TOPIC\n" +
					"    wasmatrix alert add 'smtp://USER:PASSWORD@mail.example.com?to=ops@example.com'\n" +
					"    wasmatrix alert add --format heartbeat https://uptime.example.com/api/push/KEY",
				Flags: client.Flags(
					&cli.StringFlag{
						Name: "format", DefaultText: "from the URL, else webhook",
						Usage: "`FORMAT` of the receiver: webhook, slack, discord, ntfy or heartbeat",
					},
					&cli.StringFlag{
						Name: "name", DefaultText: "the format", Usage: "name the receiver `TEXT`; replaces a receiver with that name",
					},
					&cli.StringFlag{
						Name: "page", EnvVars: flags.Env("page"), DefaultText: "the address of the node that sends",
						Usage: "`URL` of the status page, for the links in messages",
					},
				),
				Action: client.Action(addAlert),
			},
			{
				Name: "ls", Usage: "list alert receivers", ArgsUsage: " ", Flags: client.Flags(),
				Action: client.Action(client.Query(listAlerts)),
			},
			{
				Name: "rm", Usage: "remove an alert receiver", ArgsUsage: "RECEIVER",
				Flags: client.Flags(), Action: client.Action(removeAlert),
			},
			{
				Name: "test", Usage: "send a test alert from the leader to one receiver, or to all", ArgsUsage: "[RECEIVER]",
				Flags: client.Flags(), Action: client.Action(testAlerts),
			},
		},
	}
}

func addAlert(ctx context.Context, c *client.Client) error {
	if c.NArg() != 1 { // they may contain a password
		return usage.Errorf(c.Context, "give one URL, in quotes")
	}
	address, err := flags.ReadValue(c.Args().First())
	if err != nil {
		return usage.Errorf(c.Context, "%s", err)
	}
	resp, err := client.Ask(ctx, c, c.Alerts.AddAlert, &pb.AddAlertRequest{
		Url: address, Name: c.String("name"), Format: c.String("format"), Page: c.String("page"),
	})
	if err != nil {
		return err
	}
	a := api.FromAlerts(resp.GetAlert())[0]
	if a.Page == "" && c.String("page") != "" {
		c.IO.Note("the leader's version ignores --page; add the receiver again after the upgrade")
	}
	return c.IO.Result(a, "added the %s at %s; try it with `wasmatrix alert test %s`", a.Format+" receiver", a.URL, a.Name)
}

func listAlerts(ctx context.Context, c *client.Client) error {
	resp, err := client.Ask(ctx, c, c.Alerts.ListAlerts, &pb.ListAlertsRequest{})
	if err != nil {
		return err
	}
	return printAlerts(c, resp.GetAlerts())
}

func printAlerts(c *client.Client, all []*pb.Alert) error {
	if c.IO.JSON {
		return output.JSON(c.IO.Out, api.FromAlerts(all...))
	}
	var rows [][]string
	for _, a := range all {
		rows = append(rows, []string{a.GetName(), a.GetFormat(), a.GetUrl(), cmp.Or(a.GetError(), "none")})
	}
	return output.Table(c.IO.Out, []output.Column{{Heading: "NAME"}, {Heading: "FORMAT"}, {Heading: "HOST"},
		{Heading: "ERROR"}}, rows)
}

func removeAlert(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "RECEIVER")
	if err != nil {
		return err
	}
	if _, err := client.Ask(ctx, c, c.Alerts.RemoveAlert, &pb.RemoveAlertRequest{Name: args[0]}); err != nil {
		return err
	}
	return c.IO.Result(map[string]string{"name": args[0]}, "removed %s", args[0])
}

func testAlerts(ctx context.Context, c *client.Client) error {
	if _, err := usage.Exactly(c.Context, "RECEIVER"); err != nil && c.NArg() > 0 {
		return err
	}
	if !c.IsSet("timeout") {
		c.Timeout = 30 * time.Second // longer than the leader waits for a receiver
	}
	resp, err := client.Ask(ctx, c, c.Alerts.TestAlerts, &pb.TestAlertsRequest{Name: c.Args().First()})
	if err != nil {
		return err
	}
	err = printAlerts(c, resp.GetAlerts())
	for _, a := range resp.GetAlerts() {
		if a.GetError() != "" {
			return rpc.Errorf(rpc.ProviderUnavailable, "the message has not reached %s: %s", a.GetName(), a.GetError())
		}
	}
	return err
}
