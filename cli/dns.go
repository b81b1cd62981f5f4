package cli

import (
	"cmp"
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
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// dnsTimeout is longer than the leader waits for a DNS service.
const dnsTimeout = time.Minute

func dnsCommand() *cli.Command {
	return &cli.Command{
		Name:      "dns",
		Usage:     "keep the DNS records of routes pointed at the live nodes",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name: "set", Usage: "give the cluster access to DNS zones", ArgsUsage: "[URL]",
				Description: "Asks for the API token or the key's secret, or reads it from standard input. Commas separate zones.\n" +
					"Existing records stay unless you name their host with --adopt. Without URL, the stored URL and credentials are used.\n\n" +
					"    wasmatrix dns set cloudflare://example.com\n" +
					"    wasmatrix dns set rfc2136://KEYNAME@ns1.example.com/example.com,example.org\n" +
					"    wasmatrix dns set --adopt shop.example.com",
				Flags: client.Flags(&cli.StringSliceFlag{
					Name:  "adopt",
					Usage: "replace the existing A and AAAA records of this `HOST`; the word all covers routes and starting apps; repeatable",
				}),
				Action: client.Action(setDNS),
			},
			{
				Name: "status", Usage: "show the addresses of names and nodes", ArgsUsage: " ",
				Flags: client.Flags(), Action: client.Action(showDNS),
			},
			{
				Name: "rm", Usage: "stop managing DNS records, or delete the records of a host that no route uses", ArgsUsage: "[HOST]",
				Description: "Without HOST, the cluster deletes the credentials, and all records stay as they are.",
				Flags:       client.Flags(), Action: client.Action(removeDNS),
			},
		},
	}
}

func setDNS(ctx context.Context, c *client.Client) (err error) {
	req := &pb.SetDNSRequest{Url: c.Args().First(), Adopt: flags.SplitCommas(c.StringSlice("adopt"))}
	if c.NArg() > 1 || req.GetUrl() == "" && len(req.GetAdopt()) == 0 { // an argument may be the secret
		return usage.Errorf(c.Context, "give one URL, such as cloudflare://example.com; the secret comes from standard input")
	}
	if req.GetUrl() != "" {
		if req.Secret, err = secretValue(ctx, c, "the API token or the key"); err != nil {
			return err
		}
	}
	if !c.IsSet("timeout") {
		c.Timeout = dnsTimeout
	}
	resp, err := client.Ask(ctx, c, c.DNS.SetDNS, req)
	if err != nil {
		return err
	}
	return printDNS(c, api.FromDNS(resp.GetStatus()))
}

func showDNS(ctx context.Context, c *client.Client) error {
	resp, err := client.Ask(ctx, c, c.DNS.GetDNSStatus, &pb.GetDNSStatusRequest{})
	if err != nil {
		return err
	}
	return printDNS(c, api.FromDNS(resp.GetStatus()))
}

func printDNS(c *client.Client, s api.DNS) error {
	if c.IO.JSON || s.URL == "" {
		return c.IO.Result(s, "the cluster keeps no DNS records; start that with `wasmatrix dns set URL`")
	}
	fmt.Fprintln(c.IO.Out, "The cluster keeps records at", output.Clean(s.URL))
	if s.Error != "" {
		fmt.Fprintln(c.IO.Out, "The last attempt has failed:", output.Clean(s.Error))
	}
	return cmp.Or(printDNSEntries(c, "HOST", s.Names), printDNSEntries(c, "NODE", s.Nodes))
}

func printDNSEntries(c *client.Client, heading string, all []api.DNSEntry) error {
	var rows [][]string
	var details []string
	for _, e := range all {
		rows = append(rows, []string{e.Name, e.State, cmp.Or(strings.Join(e.Addresses, " "), "-")})
		if e.Detail != "" {
			details = append(details, output.Clean(e.Name+": "+e.Detail))
		}
	}
	fmt.Fprintln(c.IO.Out)
	err := output.Table(c.IO.Out, []output.Column{{Heading: heading}, {Heading: "STATE"}, {Heading: "ADDRESSES"}}, rows)
	if len(details) > 0 {
		fmt.Fprintf(c.IO.Out, "\n%s\n", strings.Join(details, "\n"))
	}
	return err
}

func removeDNS(ctx context.Context, c *client.Client) error {
	name := c.Args().First()
	if c.NArg() > 1 || c.NArg() == 1 && name == "" {
		return usage.Errorf(c.Context, "give one host name, or no argument")
	}
	if !c.IsSet("timeout") {
		c.Timeout = dnsTimeout
	}
	if _, err := client.Ask(ctx, c, c.DNS.RemoveDNS, &pb.RemoveDNSRequest{Name: name}); err != nil {
		return err
	}
	if name != "" {
		return c.IO.Result(map[string]string{"name": name}, "the cluster has no records for %s", name)
	}
	return c.IO.Result(api.FromDNS(nil), "deleted the credentials; the records stay, but no longer follow the nodes")
}
