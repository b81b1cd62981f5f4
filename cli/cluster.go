package cli

import (
	"context"
	"net/netip"
	"os"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/hosts"
	"github.com/wasmatrix/wasmatrix/cli/hosts/probe"
	"github.com/wasmatrix/wasmatrix/cli/usage"
)

func clusterCommand() *cli.Command {
	return &cli.Command{
		Name:      "cluster",
		Usage:     "set up, upgrade and remove hosts over SSH",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{clusterUpCommand(), clusterUpgradeCommand(), clusterRemoveCommand(), {
			Name: "probe", Usage: "test the network for `cluster up`", ArgsUsage: " ", Hidden: true,
			Action: func(c *cli.Context) error { return probe.Serve(c.Context, os.Stdin, c.App.Writer) },
		}},
	}
}

func clusterUpCommand() *cli.Command {
	return &cli.Command{
		Name:      "up",
		Usage:     "install nodes on hosts, join them, and sign in",
		ArgsUsage: "HOST...",
		Description: "HOST is USER@NAME, USER@NAME:PORT, or an alias from your ssh configuration. It needs Linux with systemd,\n" +
			"and root or sudo. A password for sudo comes from the terminal, or from WASMATRIX_SUDO_PASSWORD.\n\n" +
			"The command first checks memory, disks, clocks, ports and the network, and prefers private addresses. It\n" +
			"never replaces data. Run it again to continue after an interruption, to add hosts or HTTPS, or to sign in\n" +
			"from another machine. If none of the named hosts has a node yet, the command offers to add them to the\n" +
			"cluster that you are signed in to.\n\n" +
			"    wasmatrix cluster up root@a root@b root@c --acme me@example.com\n" +
			"    wasmatrix cluster up root@d",
		Flags: installFlags(
			&cli.StringFlag{
				Name:  "acme",
				Usage: "serve HTTPS, with this `EMAIL` address as the contact for certificates; accepts the authority's terms",
			},
			&cli.StringFlag{Name: "acme-ca", DefaultText: "Let's Encrypt", Usage: "`URL` of the directory of the ACME authority"},
			&cli.StringFlag{
				Name: "network", DefaultText: "a private network if it works",
				Usage: "connect the nodes by their addresses in this `CIDR` range",
			},
			&cli.BoolFlag{Name: "new", Usage: "don't add the hosts to the cluster that you are signed in to"},
			&cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "don't ask before adding hosts, or taking routes offline"},
		),
		Action: func(c *cli.Context) error {
			_, err := netip.ParsePrefix(c.String("network"))
			switch {
			case !c.Args().Present():
				return usage.Errorf(c, "name at least one HOST, such as root@203.0.113.5")
			case c.IsSet("network") && err != nil:
				return usage.Errorf(c, "--network %q: want a range like 10.0.0.0/24", c.String("network"))
			case (c.IsSet("acme") || c.IsSet("acme-ca")) && c.String("acme") == "":
				return usage.Errorf(c, "HTTPS needs --acme with an email address")
			}
			return onHosts(c, hosts.Up)
		},
	}
}

func clusterUpgradeCommand() *cli.Command {
	return &cli.Command{
		Name:      "upgrade",
		Usage:     "restart the nodes with this version",
		ArgsUsage: "[HOST...]",
		Description: "Checks each host's configuration and ports, and saves a snapshot on a host. Then each node is drained\n" +
			"and restarted, the leader last. If a node doesn't start, it gets its old binary back, and the command stops.\n" +
			"Run it again to continue.\n\n" +
			"Nodes older than 0.7 are all stopped, and then all started. The command asks before that outage.\n\n" +
			"By default, it upgrades the hosts that `cluster up` set up.\n" +
			"For any other cluster that systemd runs, name all hosts.\n\n" +
			"    wasmatrix cluster upgrade\n" +
			"    wasmatrix cluster upgrade root@a root@b root@c --binary bin/wasmatrix-linux-arm64",
		Flags: installFlags(
			&cli.StringFlag{
				Name: "snapshot", DefaultText: "on a host", Usage: "save the snapshot in this new `FILE` on this machine, unencrypted",
			},
			&cli.BoolFlag{Name: "no-snapshot", Usage: "save no snapshot, for a cluster with much data and a backup"},
			&cli.BoolFlag{
				Name: "yes", Aliases: []string{"y"}, Usage: "allow an outage or an older version, and stop instances that can't move",
			},
		),
		Action: func(c *cli.Context) error {
			if c.IsSet("snapshot") && c.Bool("no-snapshot") {
				return usage.Errorf(c, "--snapshot and --no-snapshot exclude each other")
			}
			return onHosts(c, hosts.Upgrade)
		},
	}
}

func clusterRemoveCommand() *cli.Command {
	return &cli.Command{
		Name:      "remove",
		Usage:     "drain, remove and uninstall a host",
		ArgsUsage: "HOST",
		Description: "Waits until the other nodes have the host's instances, vote and data. Then it stops and uninstalls the\n" +
			"node, and deletes its data and configuration. It asks before it begins. Run it again to continue after an\n" +
			"interruption. For a host that is gone, use `wasmatrix node remove`.\n\n" +
			"    wasmatrix cluster remove root@a",
		Flags: hostFlags(time.Hour,
			&cli.BoolFlag{Name: "keep-data", Usage: "keep the data and the configuration, which contain the cluster's keys"},
			&cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "don't ask before deleting the data"},
		),
		Action: func(c *cli.Context) error {
			if _, err := usage.Exactly(c, "HOST"); err != nil {
				return err
			}
			return onHosts(c, hosts.Remove)
		},
	}
}

func installFlags(own ...cli.Flag) []cli.Flag {
	return hostFlags(5*time.Minute, append(own,
		&cli.StringSliceFlag{Name: "binary", Usage: "install this `FILE` instead of the running binary; repeat for each platform"},
	)...)
}

func hostFlags(timeout time.Duration, own ...cli.Flag) []cli.Flag {
	return append(own,
		&cli.BoolFlag{Name: "plan", Usage: "only check the hosts, and show what would change"},
		&cli.GenericFlag{Name: "timeout", Value: flags.Duration(timeout), Usage: "wait this `TIME` for each node"},
		flags.Output(),
	)
}

func onHosts(cc *cli.Context, do func(context.Context, *hosts.Fleet) error) (err error) {
	c := client.New(cc)
	if c.IO.JSON, err = flags.JSONAsked(cc); err != nil {
		return err
	}
	if c.Timeout = cc.Duration("timeout"); c.Timeout <= 0 {
		return usage.Errorf(cc, "--timeout %s: must be positive", c.Timeout)
	}
	run := func(ctx context.Context, c *client.Client) error { return hosts.Run(ctx, c, readHidden, do) }
	return client.Interruptible(run)(cc.Context, c)
}
