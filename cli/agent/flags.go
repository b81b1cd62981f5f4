package agent

import (
	"time"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/snapshot"
	"github.com/wasmatrix/wasmatrix/logging/logbook"
	"github.com/wasmatrix/wasmatrix/node"
)

// Flags returns the flags of a node. They are the only definition of its settings: the
// environment variables, the keys of the configuration file and the reference are derived from
// them.
func Flags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{
			Name: "config", EnvVars: flags.Env("config"),
			Usage: "YAML configuration `FILE`; flags and environment variables override it; SIGHUP reloads it",
		},
		&cli.BoolFlag{
			Name: "check-config", EnvVars: flags.Env("check-config"),
			Usage: "check the configuration, print the settings that differ from the defaults, and exit",
		},
		&cli.StringSliceFlag{
			Name: "join", EnvVars: flags.Env("join"),
			Usage: "join the cluster through the gossip `ADDRESSES` of any members; repeatable or comma-separated",
		},
		&cli.StringFlag{
			Name: "join-token", EnvVars: flags.Env("join-token"),
			Usage: "`TOKEN` that lets this node join the cluster; with --bootstrap-expect, the secret that the founding nodes " +
				"share; @FILE reads it from a file; ignored once the node has joined",
		},
		&cli.BoolFlag{
			Name: "insecure", EnvVars: flags.Env("insecure"),
			Usage: "use neither TLS nor authentication; requires a loopback --bind",
		},
		&cli.GenericFlag{
			Name: "bootstrap-expect", Value: flags.Whole(0), EnvVars: flags.Env("bootstrap-expect"),
			Usage: "wait for `N` nodes, then create the cluster together; set the same number on all of them",
		},
		&cli.StringFlag{
			Name: "bootstrap-from", EnvVars: flags.Env("bootstrap-from"),
			Usage: "create the cluster with the apps, data and tokens in this snapshot `FILE`, or in the backup at a URL; used only " +
				"if this node creates it",
		},
		&cli.StringFlag{
			Name: "bootstrap-to", DefaultText: "its newest state", EnvVars: flags.Env("bootstrap-to"),
			Usage: "restore the --bootstrap-from backup as of this `TIME`: a timestamp such as 2006-01-02T15:04:05Z, a duration " +
				"such as 5m (ago), or the word complete for the latest point with no missing blobs",
		},
		&cli.BoolFlag{
			Name: "bootstrap-incomplete", EnvVars: flags.Env("bootstrap-incomplete"),
			Usage: "accept a --bootstrap-from backup that lacks blobs or keys of that time",
		},
		&cli.BoolFlag{
			Name: "new-identity", EnvVars: flags.Env("new-identity"),
			Usage: "give the cluster of --bootstrap-from a new authority, new tokens and new signing keys, as after a break-in",
		},
		snapshot.KeyFlag(), snapshot.EndpointFlag(), snapshot.RegionFlag(), snapshot.BucketAtFlag(),
		&cli.StringFlag{
			Name: "cluster-name", Value: "wasmatrix", EnvVars: flags.Env("cluster-name"),
			Usage: "`NAME` of the cluster; used only if this node creates it",
		},
		&cli.StringFlag{
			Name: "name", DefaultText: "host name", EnvVars: flags.Env("name"),
			Usage: "`NAME` of this node, unique in the cluster",
		},
		&cli.StringFlag{
			Name: "data-dir", DefaultText: "/var/lib/wasmatrix as root, else $XDG_DATA_HOME/wasmatrix", EnvVars: flags.Env("data-dir"),
			Usage: "store the node's data in this `DIR`",
		},
		&cli.StringFlag{
			Name: "bind", Value: "127.0.0.1", EnvVars: flags.Env("bind"),
			Usage: "`IP` address to listen on, for all ports",
		},
		&cli.StringFlag{
			Name: "advertise", DefaultText: "from --bind, else that of the default route", EnvVars: flags.Env("advertise"),
			Usage: "`IP` address at which other nodes reach this one",
		},
		&cli.GenericFlag{
			Name: "gossip-port", Value: flags.Whole(7400), Usage: "`PORT` for gossip, TCP and UDP", EnvVars: flags.Env("gossip-port"),
		},
		&cli.GenericFlag{Name: "rpc-port", Value: flags.Whole(7401), Usage: "`PORT` for gRPC and Raft", EnvVars: flags.Env("rpc-port")},
		&cli.GenericFlag{
			Name: "http-port", Value: flags.Whole(7402), EnvVars: flags.Env("http-port"),
			Usage: "`PORT` for the status page, the JSON API and metrics",
		},
		&cli.GenericFlag{
			Name: "nats-port", Value: flags.Whole(0), DefaultText: "0 (closed)", EnvVars: flags.Env("nats-port"),
			Usage: "`PORT` for NATS clients that exchange messages with guests, with the token of a user",
		},
		&cli.GenericFlag{
			Name: "nats-route-port", Value: flags.Whole(7404), EnvVars: flags.Env("nats-route-port"),
			Usage: "`PORT` for messaging between nodes",
		},
		&cli.GenericFlag{
			Name: "ingress-port", Value: flags.Whole(DefaultIngressPort), EnvVars: flags.Env("ingress-port"),
			Usage: "`PORT` for HTTP requests to guests; 0 turns it off; 443 by default with --ingress-acme",
		},
		&cli.StringFlag{
			Name: "ingress-bind", DefaultText: "from --bind", EnvVars: flags.Env("ingress-bind"),
			Usage: "`IP` address to listen on for HTTP requests to guests",
		},
		&cli.StringFlag{
			Name: "ingress-tls", EnvVars: flags.Env("ingress-tls"),
			Usage: "serve apps over HTTPS, with the certificates NAME.crt and keys NAME.key in `DIR`. Certificates are chosen by " +
				"server name and reloaded when they change. The port then rejects plain HTTP",
		},
		&cli.StringFlag{
			Name: "ingress-acme", EnvVars: flags.Env("ingress-acme"),
			Usage: "use HTTPS, and obtain and renew certificates for the host names of routes, with this `EMAIL` address as the " +
				"contact. This accepts the certificate authority's terms. The authority must reach port 80 or 443; set the same " +
				"on all nodes",
		},
		&cli.StringFlag{
			Name: "ingress-acme-ca", Value: node.LetsEncrypt, DefaultText: "Let's Encrypt", EnvVars: flags.Env("ingress-acme-ca"),
			Usage: "`URL` of the certificate authority's ACME directory",
		},
		&cli.StringFlag{
			Name: "ingress-acme-eab", EnvVars: flags.Env("ingress-acme-eab"),
			Usage: "the external account that the ACME authority requires, as `KEYID:KEY`; @FILE reads it from a file",
		},
		&cli.StringSliceFlag{
			Name: "ingress-acme-allow", EnvVars: flags.Env("ingress-acme-allow"),
			Usage: "let this host `NAME` below a wildcard route get a certificate on demand; repeatable or comma-separated",
		},
		&cli.StringFlag{
			Name: "ingress-acme-ask", EnvVars: flags.Env("ingress-acme-ask"),
			Usage: "let a name below a wildcard route get a certificate on demand if its guest answers `PATH`?domain=NAME with that name",
		},
		&cli.GenericFlag{
			Name: "ingress-redirect-port", Value: flags.Whole(0), DefaultText: "80 with --ingress-acme, else 0 (closed)",
			EnvVars: flags.Env("ingress-redirect-port"),
			Usage:   "answer plain HTTP on this `PORT`: ACME challenges, redirects to HTTPS, and hosts that get no certificate",
		},
		&cli.GenericFlag{
			Name: "ingress-former-port", Value: flags.Whole(0), DefaultText: "0 (closed)", EnvVars: flags.Env("ingress-former-port"),
			Usage: "answer on this `PORT` as on --ingress-redirect-port, so that URLs from before HTTPS keep working",
		},
		&cli.StringSliceFlag{
			Name: "ingress-trusted-proxy", EnvVars: flags.Env("ingress-trusted-proxy"),
			Usage: "keep the X-Forwarded-* headers of proxies with these `CIDR` addresses; repeatable or comma-separated",
		},
		&cli.BoolFlag{
			Name: "ingress-trust-forwarded-host", EnvVars: flags.Env("ingress-trust-forwarded-host"),
			Usage: "believe X-Forwarded-Host even if a route names the request's Host; only for proxies that always set it themselves",
		},
		&cli.StringFlag{
			Name: "ingress-log", Value: "off", EnvVars: flags.Env("ingress-log"),
			Usage: "write an access log of HTTP requests to guests to stdout in this `FORMAT`: off, common or json",
		},
		&cli.GenericFlag{
			Name: "voters", Value: flags.Whole(3), EnvVars: flags.Env("voters"),
			Usage: "keep `N` Raft voters in the cluster (an odd number); the other nodes are agents only",
		},
		&cli.GenericFlag{
			Name: "min-voters", Value: flags.Whole(3), EnvVars: flags.Env("min-voters"),
			Usage: "once there are `N` voters, count a missing voter toward the quorum size until another node replaces it; " +
				"with 1, the last voter acknowledges writes alone",
		},
		&cli.StringSliceFlag{
			Name: "label", EnvVars: flags.Env("label"),
			Usage: "node label `K=V`, matched by placement constraints; repeatable or comma-separated",
		},
		&cli.GenericFlag{
			Name: "max-instances", Value: flags.Whole(10_000), EnvVars: flags.Env("max-instances"),
			Usage: "run at most `N` instances on this node",
		},
		&cli.StringFlag{
			Name: "max-memory", DefaultText: "80% of RAM", EnvVars: flags.Env("max-memory"),
			Usage: "limit the memory of the node and its instances to `SIZE`",
		},
		&cli.GenericFlag{
			Name: "max-cpu", Value: flags.Millicores(), DefaultText: "1000 per core", EnvVars: flags.Env("max-cpu"),
			Usage: "accept instances until their CPU reservations (run --cpu) add up to `N` millicores",
		},
		&cli.StringFlag{
			Name: "gossip-profile", Value: node.GossipLAN, EnvVars: flags.Env("gossip-profile"),
			Usage: "failure detection `PROFILE`: lan (3s), or local (1s), which requires a fast network and idle CPU",
		},
		&cli.GenericFlag{
			Name: "timing-multiplier", Value: flags.Factor(1), EnvVars: flags.Env("timing-multiplier"),
			Usage: "multiply gossip and Raft timeouts by `FACTOR`, for slow networks or hosts",
		},
		&cli.GenericFlag{
			Name: "node-loss-grace", Value: flags.Duration(0), EnvVars: flags.Env("node-loss-grace"),
			DefaultText: "2s; 250ms with --gossip-profile local",
			Usage:       "wait this `TIME` for a dead node to return before starting its instances elsewhere",
		},
		&cli.GenericFlag{
			Name: "drain-timeout", Value: flags.Duration(30 * time.Second), EnvVars: flags.Env("drain-timeout"),
			Usage: "maximum `TIME` for a graceful shutdown, including moving instances to other nodes, but not waiting for cron jobs",
		},
		&cli.StringSliceFlag{
			Name: "etcd-endpoints", EnvVars: flags.Env("etcd-endpoints"),
			Usage: "mirror the lists of nodes and providers to the etcd at `ADDRESSES` (HOST:PORT); repeatable " +
				"or comma-separated; set the same on all nodes",
		},
		&cli.StringFlag{Name: "etcd-user", Usage: "etcd `USER` name", EnvVars: flags.Env("etcd-user")},
		&cli.StringFlag{
			Name: "etcd-password-file", EnvVars: flags.Env("etcd-password-file"),
			Usage: "`FILE` that contains the etcd user's password",
		},
		&cli.StringFlag{
			Name: "etcd-ca-file", EnvVars: flags.Env("etcd-ca-file"),
			Usage: "`FILE` with CA certificates to verify etcd's certificate; enables TLS",
		},
		&cli.StringFlag{
			Name: "etcd-cert-file", EnvVars: flags.Env("etcd-cert-file"),
			Usage: "`FILE` with the client certificate for etcd",
		},
		&cli.StringFlag{
			Name: "etcd-key-file", EnvVars: flags.Env("etcd-key-file"),
			Usage: "`FILE` with the private key of the client certificate",
		},
		&cli.StringSliceFlag{
			Name: "event-webhook", EnvVars: flags.Env("event-webhook"),
			Usage: "send cluster events to this `URL` as CloudEvents; repeatable or comma-separated (escape a " +
				"comma in a URL as %2C); set the same on all nodes",
		},
		&cli.StringFlag{
			Name: "event-webhook-secret-file", EnvVars: flags.Env("event-webhook-secret-file"),
			Usage: "`FILE` with the key that signs webhook requests",
		},
		&cli.BoolFlag{
			Name: "bounds-checks", EnvVars: flags.Env("bounds-checks"),
			Usage: "check each access of a guest's memory instead of using guard pages; slower, but takes less address space",
		},
		&cli.GenericFlag{
			Name: "keep-logs", Value: flags.Duration(logbook.DefaultKeep), DefaultText: "7d", EnvVars: flags.Env("keep-logs"),
			Usage: "log retention: keep output, requests, runs and slow SQL statements on disk for this `TIME`; " +
				"0 deletes the stored logs",
		},
		&cli.StringFlag{
			Name: "log-level", Value: "info", EnvVars: flags.Env("log-level"),
			Usage: "minimum log `LEVEL`: debug, info, warn or error",
		},
		&cli.StringFlag{Name: "log-format", Value: "text", Usage: "log `FORMAT`: text or json", EnvVars: flags.Env("log-format")},
	}
}
