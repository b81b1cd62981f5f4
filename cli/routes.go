package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// httpFlags returns the flags for instances that serve HTTP requests.
func httpFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{
			Name: "http", EnvVars: env("http"),
			Usage: "serve HTTP requests for this `[HOST]/PATH` and all paths below it, on the --ingress-port of every node; repeatable",
		},
		&cli.BoolFlag{
			Name: "http-reuse", EnvVars: env("http-reuse"),
			Usage: "let a guest answer one HTTP request after another, instead of a fresh one for each",
		},
		&cli.StringFlag{
			Name: "http-check", EnvVars: env("http-check"),
			Usage: "send a new instance requests once this `PATH` answers with a status of 2xx or 3xx; fail after a minute",
		},
	}
}

// readRoutes copies the routes of --http into a spec.
func readRoutes(c *cli.Context, spec *pb.InstanceSpec) error {
	spec.HttpReuse, spec.HttpCheck = c.Bool("http-reuse"), c.String("http-check")
	for _, text := range c.StringSlice("http") {
		host, path, found := strings.Cut(text, "/")
		if !found {
			return usagef(c, "--http %q: must be [HOST]/PATH, for example /api or example.com/api", text)
		}
		spec.Http = append(spec.Http, &pb.HTTPRoute{Host: host, Path: "/" + path})
	}
	if len(spec.GetHttp()) == 0 {
		return nil
	}
	for _, flag := range []string{"restart", "max-retries", "backoff", "on-partition"} {
		if c.IsSet(flag) {
			return usagef(c, "--%s can't be used with --http, because the cluster starts guests for requests", flag)
		}
	}
	spec.RestartPolicy = nil // the cluster chooses it
	return nil
}

func routesCommand() *cli.Command {
	return &cli.Command{
		Name:      "routes",
		Usage:     "list the HTTP routes of guests, their certificates, and requests that failed",
		ArgsUsage: "[ROUTE]",
		Description: "Requests, errors, latencies and responses by status cover the last minute on all nodes. Errors are requests\n" +
			"whose client got a status of 5xx or an incomplete response.\n\n" +
			"With a route, or with the name of its instances, the latest failed requests follow. Each node remembers ten for\n" +
			"each route. Status 520 stands for an incomplete response. `wasmatrix logs` shows what the guest printed.\n\n" +
			"With `agent --ingress-acme`, the certificates of the hosts follow, and why one could not be obtained.\n\n" +
			"    wasmatrix routes /shop",
		Flags: clientFlags(&cli.StringFlag{
			Name: "retry", EnvVars: env("retry"),
			Usage: "try again now to obtain the certificate for `HOST`, if the authority's limits allow it",
		}),
		Action: asClient(query(func(ctx context.Context, c *client) error {
			if c.String("retry") != "" {
				if _, err := exactly(c.Context); err != nil {
					return err
				}
				return retryCertificate(ctx, c, c.String("retry"))
			}
			chosen := c.Args().First()
			if c.Args().Len() > 1 {
				return usagef(c.Context, "unexpected argument %q", c.Args().Get(1))
			}
			resp, err := ask(ctx, c, c.control.ListRoutes, &pb.ListRoutesRequest{})
			if err != nil {
				return err
			}
			c.noteCopy(resp.GetCopy())
			routes := api.FromRoutes(resp.GetRoutes())
			if chosen != "" {
				if routes, err = choose(routes, chosen); err != nil {
					return err
				}
			}
			if c.IO.JSON {
				return printJSON(c.IO.Out, routes)
			}
			if err := routeTable(c.IO.Out, routes); err != nil {
				return err
			}
			if err := certificateTable(c.IO.Out, routes); err != nil || chosen == "" {
				return err
			}
			return failureTable(c.IO.Out, routes)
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

func routeTable(w io.Writer, routes []api.Route) error {
	columns := []column{
		{heading: "ROUTE"}, {heading: "NAME", least: 12}, {heading: "INSTANCES", spare: 1}, {heading: "REQUESTS/S"},
		{heading: "ERRORS/S"}, {heading: "P50", spare: 3}, {heading: "P99", spare: 2},
	}
	for _, class := range api.StatusClasses {
		columns = append(columns, column{heading: strings.ToUpper(class) + "/S", spare: 4})
	}
	rows := make([][]string, 0, len(routes))
	for _, r := range routes {
		row := []string{
			r.Host + r.Path, r.Name, fmt.Sprint(r.Instances),
			formatRate(r.Requests.CallsPerSecond), formatRate(r.Requests.ErrorsPerSecond),
			formatSeconds(r.Requests.LatencyP50Seconds), formatSeconds(r.Requests.LatencyP99Seconds),
		}
		for _, class := range api.StatusClasses {
			if rate, known := r.ResponsesPerSecond[class]; known {
				row = append(row, formatRate(rate))
			} else {
				row = append(row, "")
			}
		}
		rows = append(rows, row)
	}
	return table(w, columns, rows)
}

// failureTable lists the latest failed requests of some routes, newest first.
func failureTable(w io.Writer, routes []api.Route) error {
	var all []api.FailedRequest
	for _, r := range routes {
		all = append(all, r.Failures...)
	}
	if len(all) == 0 {
		words := "No failed requests."
		if slices.ContainsFunc(routes, func(r api.Route) bool { return r.ResponsesPerSecond == nil }) {
			words = "The leader has an earlier version, which doesn't list failed requests."
		}
		_, err := fmt.Fprintf(w, "\n%s\n", words)
		return err
	}
	slices.SortStableFunc(all, func(a, b api.FailedRequest) int { return b.Time.Compare(*a.Time) })
	rows := make([][]string, 0, len(all))
	for _, f := range all {
		rows = append(rows, []string{
			moment(f.Time), fmt.Sprint(f.Status), f.Method, f.Path, formatSeconds(&f.DurationSeconds), f.InstanceID, f.Reason,
		})
	}
	if _, err := io.WriteString(w, "\n"); err != nil {
		return err
	}
	return table(w, []column{
		{heading: "FAILED AT", spare: 1}, {heading: "STATUS"}, {heading: "METHOD", least: 6, spare: 2}, {heading: "PATH", least: 16},
		{heading: "DURATION", spare: 3}, {heading: "INSTANCE", spare: 4}, {heading: "REASON", least: 24},
	}, rows)
}
