package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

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

func routesCommand() *cli.Command {
	return &cli.Command{
		Name:      "routes",
		Usage:     "list HTTP routes, their certificates and failed requests",
		ArgsUsage: "[ROUTE]",
		Description: "Requests, errors, latencies and responses by status cover the last minute on all nodes. Errors are requests\n" +
			"whose client got a status of 5xx or an incomplete response.\n\n" +
			"Given a route or the name of its instances, the command also lists the latest failed requests. Each node\n" +
			"keeps ten per route. Status 520 stands for an incomplete response. `wasmatrix logs` shows what the guest\n" +
			"printed.\n\n" +
			"With `agent --ingress-acme`, it also lists the certificate of each domain, or why none could be\n" +
			"obtained.\n\n" +
			"    wasmatrix routes /shop",
		Flags: client.Flags(&cli.StringFlag{
			Name: "retry", EnvVars: flags.Env("retry"),
			Usage: "try again now to obtain the certificate for `HOST`, if the authority's limits allow it",
		}),
		Action: client.Action(client.Query(func(ctx context.Context, c *client.Client) error {
			if c.String("retry") != "" {
				if _, err := usage.Exactly(c.Context); err != nil {
					return err
				}
				return retryCertificate(ctx, c, c.String("retry"))
			}
			chosen := c.Args().First()
			if c.Args().Len() > 1 {
				return usage.Errorf(c.Context, "unexpected argument %q", c.Args().Get(1))
			}
			resp, err := client.Ask(ctx, c, c.Control.ListRoutes, &pb.ListRoutesRequest{})
			if err != nil {
				return err
			}
			c.NoteCopy(resp.GetCopy())
			routes := api.FromRoutes(resp.GetRoutes())
			if chosen != "" {
				if routes, err = choose(routes, chosen); err != nil {
					return err
				}
			}
			if c.IO.JSON {
				return output.JSON(c.IO.Out, routes)
			}
			if err := view.RouteTable(c.IO.Out, routes); err != nil {
				return err
			}
			if err := view.CertificateTable(c.IO.Out, routes); err != nil || chosen == "" {
				return err
			}
			return view.FailureTable(c.IO.Out, routes)
		})),
	}
}

// choose returns the route that a user has asked for, or those of a name.
func choose(routes []api.Route, asked string) ([]api.Route, error) {
	text := func(r api.Route) string { return r.Host + r.Path }
	var found []api.Route
	for _, r := range routes {
		if r.Name == asked || strings.TrimSuffix(text(r), "/") == strings.TrimSuffix(asked, "/") {
			found = append(found, r)
		}
	}
	if len(found) == 0 {
		return nil, rpc.Errorf(rpc.InvalidRequest, "no running instance serves the route %q; `wasmatrix routes` lists all", asked)
	}
	return found, nil
}

// retryCertificate ends the pause after a certificate could not be obtained.
func retryCertificate(ctx context.Context, c *client.Client, host string) error {
	resp, err := client.Ask(ctx, c, c.Certificates.RetryCertificate, &pb.RetryCertificateRequest{Host: host})
	if err != nil {
		return err
	}
	var due *time.Time
	if resp.GetRetryAt() != nil {
		due = new(resp.GetRetryAt().AsTime())
	}
	switch {
	case c.IO.JSON:
		return output.JSON(c.IO.Out, map[string]any{"host": host, "retry_at": due})
	case due != nil:
		_, err = fmt.Fprintf(c.IO.Out, "The limits of the authority allow the next attempt at %s.\n", output.ToSecond(due))
	default:
		_, err = fmt.Fprintln(c.IO.Out, "The cluster is trying again. `wasmatrix routes` shows the result.")
	}
	return err
}
